// The words of the verification page, in English and Indonesian.

const en = {
  otherLanguage: "Bahasa Indonesia",
  title: "Verify a stamp",
  issuer: "For stamps issued by",
  codeLabel: "Serial code (optional)",
  codeHint:
    "For paper, or if no stamp is found in the file: the 22 characters on the stamp, or its link. Case, spaces and dashes do not matter.",
  documentLabel: "Document",
  choose: "Choose or drop a file",
  documentHint:
    "Up to 100 MiB. The file stays on your device: only stamp codes and SHA-256 fingerprints are sent.",
  submit: "Verify",
  scope:
    "This page compares a stamp with its issuer's records. It does not say whether a document is true or has legal effect.",
  download: "Download the stamped version",
  labelsCover: "A stamp's label can cover text. To see what is beneath it, read the document without labels.",
  downloadOriginal: "Download without labels",
  originalNotFound:
    "A stamp's label can cover text, and this page cannot show what is beneath it. Ask the sender for the file from before stamping, and check it here with the first stamp's code.",
  stamp: "Stamp",
  typedCode: "Entered code",
  code: "Code",
  signer: "Issuer",
  faceValue: "Face value",
  file: "File",
  issued: "Issued",
  stamped: "Stamped",
  voided: "Voided",
  fileProblems: {
    missing: "Choose a file, or enter a serial code.",
    several: "Several files were dropped, so none was checked. Drop one at a time.",
    insecure: "A document can be checked only over a secure connection. Open this page with https://.",
    tooLarge: "This file is larger than 100 MiB, so it was not checked.",
    empty: "This file is empty, so it was not checked. Download it again.",
    unreadable: "This file could not be read, so it was not checked. Choose it again.",
  },
  results: {
    checking: ["Checking…", ""],
    matches: ["Valid for this document", "The stamp is genuine, and was put on exactly this file."],
    allMatch: [
      "Valid for this document",
      "Every stamp is genuine. Since the first, only stamps have been added to this file.",
    ],
    changed: [
      "Changed or signed after stamping",
      "The stamp is genuine, but something was added to the file later. It may be a signature, or a change to what the document says: this page cannot tell which. Download the stamped version, and compare the two.",
    ],
    notThisFile: [
      "Not the file that was stamped",
      "The stamp is genuine, but was not put on this file. The file was edited, compressed, saved again or only partly downloaded, or the stamp was copied into it. Use the file exactly as it was after stamping.",
    ],
    sealMayBeLost: [
      "This file cannot be confirmed",
      "The stamp is genuine, but there is no record of this file. Either the file was changed, or its record was lost in a system recovery. Do not rely on it until the seller has confirmed it.",
    ],
    preview: [
      "Preview, not the stamped file",
      "This file only shows where a stamp would go: its specimen label is not a stamp. Use the file that the stamping itself produced.",
    ],
    noStamp: [
      "No stamp from this issuer in this file",
      "A stamp from another issuer may still be valid: verify it with that issuer. If the document shows a stamp from this one, enter its code below or scan its QR image. Compressing, scanning or printing to PDF can leave only a picture of the stamp, so use the file exactly as it was after stamping.",
    ],
    tooManyStamps: [
      "Too many stamps to check",
      "This file claims more than 10 stamps, which is more than a file can be given here. None was checked. Ask the sender for the file exactly as it was after stamping.",
    ],
    codeOfOtherDocument: [
      "The entered code is for another document",
      "The stamp whose code was entered or scanned is not among the stamps in this file. To check the file alone, clear the code below and verify again.",
    ],
    otherDocument: [
      "Stamped on another document",
      "The stamp is genuine, but was put on a different file. Editing, compressing, scanning or saving again also makes a document a different file, so choose the one that was stamped.",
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
      "This code was never issued here. Compare it with the stamp once more, check that the stamp is from this issuer, and then contact the seller.",
    ],
    mistyped: [
      "The code is mistyped",
      "A character is wrong, missing or extra. Compare the code with the stamp, and try again. A code from another issuer cannot be checked here.",
    ],
    busy: [
      "The service is busy",
      "Too many checks are running, so this one did not finish. This says nothing about the stamp. Try again in a moment.",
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
  issuer: "Untuk meterai yang diterbitkan oleh",
  codeLabel: "Kode seri (opsional)",
  codeHint:
    "Untuk dokumen cetak, atau jika meterai tidak ditemukan di berkas: 22 karakter pada meterai, atau tautannya. Huruf besar atau kecil, spasi, dan tanda hubung tidak berpengaruh.",
  documentLabel: "Dokumen",
  choose: "Pilih atau seret berkas",
  documentHint:
    "Maksimal 100 MiB. Berkas tetap di perangkat Anda: hanya kode meterai dan sidik SHA-256 yang dikirim.",
  submit: "Verifikasi",
  scope:
    "Halaman ini mencocokkan meterai dengan catatan penerbitnya, dan tidak menilai kebenaran isi maupun kekuatan hukum dokumen.",
  download: "Unduh versi saat dimeteraikan",
  labelsCover: "Label meterai dapat menutupi teks. Untuk melihat isi di baliknya, baca dokumen tanpa label.",
  downloadOriginal: "Unduh tanpa label",
  originalNotFound:
    "Label meterai dapat menutupi teks, dan halaman ini tidak dapat menampilkan isi di baliknya. Mintalah berkas sebelum pembubuhan kepada pengirim, lalu periksa di sini dengan kode meterai pertama.",
  stamp: "Meterai",
  typedCode: "Kode yang dimasukkan",
  code: "Kode",
  signer: "Penerbit",
  faceValue: "Nominal",
  file: "Berkas",
  issued: "Diterbitkan",
  stamped: "Dibubuhkan",
  voided: "Dibatalkan",
  fileProblems: {
    missing: "Pilih berkas atau masukkan kode seri.",
    several: "Ada lebih dari satu berkas sehingga tidak ada yang diperiksa. Seret berkas satu per satu.",
    insecure: "Dokumen hanya dapat diperiksa melalui koneksi aman. Buka halaman ini dengan https://.",
    tooLarge: "Berkas ini lebih besar dari 100 MiB sehingga tidak diperiksa.",
    empty: "Berkas ini kosong sehingga tidak diperiksa. Unduh ulang berkasnya.",
    unreadable: "Berkas ini tidak dapat dibaca sehingga tidak diperiksa. Pilih ulang berkasnya.",
  },
  results: {
    checking: ["Sedang memeriksa…", ""],
    matches: ["Cocok dengan dokumen ini", "Meterai ini asli dan dibubuhkan tepat pada berkas ini."],
    allMatch: [
      "Cocok dengan dokumen ini",
      "Semua meterai asli. Sejak meterai pertama dibubuhkan, tidak ada tambahan pada berkas ini selain meterai.",
    ],
    changed: [
      "Diubah atau ditandatangani setelah dimeteraikan",
      "Meterai ini asli, tetapi ada tambahan pada berkas setelah pembubuhan. Halaman ini tidak dapat membedakan apakah tambahan itu tanda tangan atau perubahan isi. Unduh versi saat dimeteraikan, lalu bandingkan keduanya.",
    ],
    notThisFile: [
      "Bukan berkas yang dimeteraikan",
      "Meterai ini asli, tetapi tidak dibubuhkan pada berkas ini. Berkas mungkin telah disunting, dikompres, disimpan ulang, atau tidak terunduh utuh, atau meterainya disalin dari dokumen lain. Gunakan berkas hasil pembubuhan yang belum diubah.",
    ],
    sealMayBeLost: [
      "Berkas ini tidak dapat dipastikan",
      "Meterai ini asli, tetapi berkas ini tidak tercatat. Berkasnya mungkin telah diubah, atau catatannya hilang saat pemulihan sistem. Jangan jadikan pegangan sebelum ada konfirmasi dari penjual.",
    ],
    preview: [
      "Pratinjau, bukan hasil pembubuhan",
      "Berkas ini hanya menunjukkan calon letak meterai. Label contoh di dalamnya bukan meterai. Gunakan berkas hasil pembubuhan.",
    ],
    noStamp: [
      "Tidak ada meterai dari penerbit ini dalam berkas",
      "Meterai dari penerbit lain mungkin tetap berlaku: verifikasikan kepada penerbitnya. Jika meterai dari penerbit ini terlihat pada dokumen, masukkan kodenya di bawah atau pindai kode QR-nya. Berkas yang dikompres, dipindai, atau dicetak ke PDF bisa jadi hanya memuat gambar meterai, jadi gunakan berkas hasil pembubuhan yang belum diubah.",
    ],
    tooManyStamps: [
      "Terlalu banyak meterai untuk diperiksa",
      "Berkas ini mencantumkan lebih dari 10 meterai, melebihi batas pembubuhan di sini, sehingga tidak ada yang diperiksa. Mintalah berkas hasil pembubuhan yang belum diubah kepada pengirim.",
    ],
    codeOfOtherDocument: [
      "Kode yang dimasukkan milik dokumen lain",
      "Meterai pada berkas ini berbeda dengan meterai yang kodenya dimasukkan atau dipindai. Untuk memeriksa berkasnya saja, hapus kode di bawah, lalu verifikasi lagi.",
    ],
    otherDocument: [
      "Dibubuhkan pada dokumen lain",
      "Meterai ini asli, tetapi dibubuhkan pada berkas yang berbeda. Dokumen yang disunting, dikompres, dipindai, atau disimpan ulang juga menjadi berkas yang berbeda, jadi pilihlah berkas yang dimeteraikan.",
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
      "Kode ini tidak pernah diterbitkan di sini. Cocokkan sekali lagi dengan meterai, pastikan meterainya berasal dari penerbit ini, lalu hubungi penjual.",
    ],
    mistyped: [
      "Kode salah ketik",
      "Ada karakter yang salah, kurang, atau berlebih. Cocokkan kode dengan meterai, lalu coba lagi. Kode dari penerbit lain tidak dapat diperiksa di sini.",
    ],
    busy: [
      "Layanan sedang sibuk",
      "Permintaan sedang terlalu banyak sehingga pemeriksaan tidak selesai. Status meterai belum diketahui. Silakan coba beberapa saat lagi.",
    ],
    failed: [
      "Pemeriksaan tidak selesai",
      "Layanan tidak merespons. Status meterai belum diketahui. Silakan coba beberapa saat lagi.",
    ],
  },
};

export const TEXTS = { en, id };

/** @typedef {keyof typeof TEXTS} Language */
/** @typedef {keyof typeof en.results} VerificationResult */
/** @typedef {keyof typeof en.fileProblems} FileProblem */
