// The words of the verification page, in English and Indonesian.

const en = {
  otherLanguage: "Bahasa Indonesia",
  title: "Verify a stamp",
  codeLabel: "Serial code",
  codeHint: "The 22 characters on the stamp. Case, spaces and dashes do not matter.",
  documentLabel: "Document (optional)",
  choose: "Choose a file",
  documentHint: "Up to 100 MiB. The file stays on your device: only its SHA-256 fingerprint is sent.",
  submit: "Verify",
  code: "Code",
  file: "File",
  issued: "Issued",
  stamped: "Stamped",
  voided: "Voided",
  fileProblems: {
    insecure: "A document can be checked only over a secure connection. Open this page with https://.",
    tooLarge: "This file is larger than 100 MiB, so it was not checked.",
    empty: "This file is empty, so it was not checked. Download it again.",
    unreadable: "This file could not be read, so it was not checked. Choose it again.",
  },
  verdicts: {
    checking: ["Checking…", ""],
    matches: ["Valid for this document", "The stamp is genuine, and was put on exactly this file."],
    otherDocument: [
      "Stamped on another document",
      "The stamp is genuine, but was put on a different file. Editing, scanning, saving again or adding the QR image also makes a document a different file, so choose the original.",
    ],
    stamped: [
      "Genuine stamp, document not checked",
      "The stamp is on a document. Choose your file below to check that it is that one.",
    ],
    issued: [
      "Genuine, but not used yet",
      "The stamp was sold, but has not been put on any document. No document is stamped by it.",
    ],
    unconfirmed: [
      "Genuine, but its use cannot be confirmed",
      "The stamp was sold, and there is no record of its use. Some records were lost in a system recovery, so it may still be on a document. Ask the seller to confirm it.",
    ],
    voidedUnconfirmed: [
      "Void stamp",
      "The stamp was cancelled, and is no longer valid. Some records were lost in a system recovery. If it was put on your document before it was cancelled, contact the seller.",
    ],
    voided: ["Void stamp", "The stamp was cancelled, and is no longer valid."],
    unknown: ["Not issued", "No stamp with this code has been sold, so it is not valid."],
    gap: [
      "Cannot be confirmed",
      "The code is genuine, but there is no record of its sale or use. Contact the seller with your proof of purchase.",
    ],
    test: ["Test stamp", "This code was made for testing. It is not valid on any document."],
    forged: [
      "Forged code",
      "This code was never issued here. Compare it with the stamp once more, and then contact the seller.",
    ],
    mistyped: [
      "The code is mistyped",
      "A character is wrong, missing or extra. Compare the code with the stamp, and try again.",
    ],
    failed: [
      "The check did not finish",
      "The service did not respond. This says nothing about the stamp. Try again in a moment.",
    ],
  },
};

/** @type {typeof en} */
const id = {
  otherLanguage: "English",
  title: "Verifikasi meterai",
  codeLabel: "Kode seri",
  codeHint: "22 karakter pada meterai. Huruf besar atau kecil, spasi, dan tanda hubung tidak berpengaruh.",
  documentLabel: "Dokumen (opsional)",
  choose: "Pilih berkas",
  documentHint: "Maksimal 100 MiB. Berkas tetap di perangkat Anda: hanya sidik SHA-256-nya yang dikirim.",
  submit: "Verifikasi",
  code: "Kode",
  file: "Berkas",
  issued: "Diterbitkan",
  stamped: "Dibubuhkan",
  voided: "Dibatalkan",
  fileProblems: {
    insecure: "Dokumen hanya dapat diperiksa melalui koneksi aman. Buka halaman ini dengan https://.",
    tooLarge: "Berkas ini lebih besar dari 100 MiB sehingga tidak diperiksa.",
    empty: "Berkas ini kosong sehingga tidak diperiksa. Unduh ulang berkasnya.",
    unreadable: "Berkas ini tidak dapat dibaca sehingga tidak diperiksa. Pilih ulang berkasnya.",
  },
  verdicts: {
    checking: ["Sedang memeriksa…", ""],
    matches: ["Sah untuk dokumen ini", "Meterai ini asli dan dibubuhkan tepat pada berkas ini."],
    otherDocument: [
      "Dibubuhkan pada dokumen lain",
      "Meterai ini asli, tetapi dibubuhkan pada berkas yang berbeda. Dokumen yang disunting, dipindai, disimpan ulang, atau ditambahi gambar QR juga menjadi berkas yang berbeda, jadi pilihlah berkas aslinya.",
    ],
    stamped: [
      "Meterai asli, dokumen belum diperiksa",
      "Meterai ini sudah dibubuhkan pada sebuah dokumen. Pilih berkas Anda di bawah untuk memastikan dokumennya sama.",
    ],
    issued: [
      "Asli, tetapi belum digunakan",
      "Meterai ini sudah terjual, tetapi belum dibubuhkan pada dokumen mana pun.",
    ],
    unconfirmed: [
      "Asli, tetapi penggunaannya tidak dapat dipastikan",
      "Meterai ini sudah terjual dan tidak ada catatan penggunaannya. Sebagian catatan hilang saat pemulihan sistem, sehingga meterai ini mungkin sudah dibubuhkan pada sebuah dokumen. Mintalah konfirmasi kepada penjual.",
    ],
    voidedUnconfirmed: [
      "Meterai dibatalkan",
      "Meterai ini telah dibatalkan dan tidak berlaku lagi. Sebagian catatan hilang saat pemulihan sistem. Jika meterai ini dibubuhkan pada dokumen Anda sebelum dibatalkan, hubungi penjual.",
    ],
    voided: ["Meterai dibatalkan", "Meterai ini telah dibatalkan dan tidak berlaku lagi."],
    unknown: ["Belum diterbitkan", "Meterai dengan kode ini belum pernah dijual sehingga tidak berlaku."],
    gap: [
      "Tidak dapat dipastikan",
      "Kode ini asli, tetapi tidak ada catatan penjualan atau penggunaannya. Hubungi penjual dan sertakan bukti pembelian Anda.",
    ],
    test: ["Meterai uji coba", "Kode ini dibuat untuk pengujian dan tidak berlaku pada dokumen apa pun."],
    forged: [
      "Kode palsu",
      "Kode ini tidak pernah diterbitkan di sini. Cocokkan sekali lagi dengan meterai, lalu hubungi penjual.",
    ],
    mistyped: [
      "Kode salah ketik",
      "Ada karakter yang salah, kurang, atau berlebih. Cocokkan kode dengan meterai, lalu coba lagi.",
    ],
    failed: [
      "Pemeriksaan tidak selesai",
      "Layanan tidak merespons. Status meterai belum diketahui. Silakan coba beberapa saat lagi.",
    ],
  },
};

export const TEXTS = { en, id };

/** @typedef {keyof typeof en.verdicts} Verdict */
/** @typedef {keyof typeof en.fileProblems} FileProblem */
