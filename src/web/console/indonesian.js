// The Indonesian texts of the console, keyed by their English text. Each text is either here or in
// the file of the same name in cluster/ or ledger/. Raft's roles and the words that gateways leave
// in English stay in English.

import { CLUSTER } from "./cluster/indonesian.js";
import { LEDGER } from "./ledger/indonesian.js";

export const INDONESIAN = {
  ...CLUSTER,
  ...LEDGER,
  "A clerk has abandoned the last attempt": "Petugas menghentikan percobaan terakhir",
  "A clerk is paying it by hand": "Petugas sedang membayarnya secara manual",
  "A request had no clear answer, and the gateway may have paid it":
    "Permintaan tidak mendapat jawaban yang jelas, dan gateway mungkin sudah membayarnya",
  "A reversal voided the stamps, and was undone":
    "Meterai dicabut karena penarikan dana yang kemudian dibatalkan",
  "about {amount}": "sekitar {amount}",
  "An API key is one word that starts with stampede_. Paste it again.":
    "Kunci API berupa satu kata yang diawali stampede_. Tempel sekali lagi.",
  "Another method": "Metode lain",
  "Another payment of the order may be the same money":
    "Pembayaran lain untuk pesanan ini mungkin merupakan dana yang sama",
  "API key": "Kunci API",
  Applied: "Berhasil",
  "Automatic refunds are off for this gateway": "Pengembalian otomatis nonaktif untuk gateway ini",
  "Awaiting payment": "Menunggu pembayaran",
  Bounced: "Diretur",
  Cancelled: "Dibatalkan",
  Card: "Kartu",
  "{count} days": "{count} hari",
  "{count} hours": "{count} jam",
  "{count} minutes": "{count} menit",
  "{count} stamps": "{count} meterai",
  Due: "Terutang",
  "{duration} ago": "{duration} lalu",
  "In flight": "Diproses",
  "It is held until the recovery after a restore is finished":
    "Ditahan hingga proses pemulihan dari cadangan selesai",
  "It is held while the buyer's bank disputes the payment":
    "Ditahan selama bank pembeli menyanggah pembayaran ini",
  "It is larger than the daily cap of automatic refunds":
    "Nominalnya melebihi batas harian pengembalian otomatis",
  "It needs the role clerk or auditor ({detail}).": "Diperlukan peran clerk atau auditor ({detail}).",
  "It needs the role clerk, auditor or operator ({detail}).":
    "Diperlukan peran clerk, auditor, atau operator ({detail}).",
  "Its payout came back or was corrected, so a clerk must check it first":
    "Pencairannya diretur atau dikoreksi, sehingga harus diperiksa petugas dahulu",
  "Just now": "Baru saja",
  "Method not recorded": "Metode tidak tercatat",
  "Needs destination": "Perlu rekening tujuan",
  "Next step": "Langkah berikutnya",
  "No portal": "Tanpa portal",
  now: "sekarang",
  "Open this address with https://.": "Buka alamat ini dengan https://.",
  "Order, account, code, reference or amount": "Pesanan, akun, kode, referensi, atau nominal",
  "Other portals": "Portal lainnya",
  Paid: "Dibayar",
  "Paid too late, and no stamps were left for sale":
    "Pembayaran terlambat dan tidak ada lagi stok yang dijual",
  "Read-only. From node {node}, at {time}.": "Hanya baca. Dari node {node}, pukul {time}.",
  Refunded: "Dikembalikan",
  "Retail outlet": "Gerai ritel",
  Search: "Cari",
  "Sign in": "Masuk",
  "Sign out": "Keluar",
  "stampede console": "Konsol stampede",
  "The amount differs from the order's price": "Nominal tidak sesuai dengan harga pesanan",
  "The buyer returned the stamps": "Pembeli mengembalikan meterai",
  "The cluster has no leader.": "Klaster tidak memiliki leader.",
  "The gateway accepted the last attempt, but its transfer failed":
    "Gateway menerima percobaan terakhir, tetapi transfernya gagal",
  "The gateway confirms the payment, and only the dry run keeps it from being refunded":
    "Gateway mengonfirmasi pembayaran; dana belum dikembalikan hanya karena mode uji coba",
  "The gateway did not take the request": "Gateway tidak menerima permintaan",
  "The gateway does not confirm that it received this payment":
    "Gateway tidak mengonfirmasi telah menerima pembayaran ini",
  "The gateway does not refund this payment method": "Gateway tidak melayani pengembalian untuk metode ini",
  "The gateway has no API that finds this payment by the ids in the ledger":
    "Gateway tidak memiliki API untuk menemukan pembayaran ini dengan ID di buku besar",
  "The gateway has not settled the payment yet": "Gateway belum menyelesaikan settlement pembayaran ini",
  "The gateway may have returned this money: reconcile all of the order's payments":
    "Gateway mungkin telah mengembalikan dana ini: lakukan rekonsiliasi semua pembayaran pesanannya",
  "The gateway or the wallet refuses refunds for now":
    "Gateway atau dompet digital menolak pengembalian dana untuk sementara",
  "The gateway refunds this payment method only in full":
    "Untuk metode ini, gateway hanya melayani pengembalian penuh",
  "The gateway refuses to make a payout link for this refund":
    "Gateway menolak membuat tautan pencairan untuk pengembalian ini",
  "The gateway rejected the refund": "Gateway menolak pengembalian dana",
  "The gateway says that it has this request, but does not show its result yet":
    "Gateway menyatakan sudah menerima permintaan ini, tetapi belum menampilkan hasilnya",
  "The gateway shows an unknown status, and may have paid the refund":
    "Gateway menampilkan status yang tidak dikenal dan mungkin sudah membayar pengembalian ini",
  "The gateway's status may not show the latest transfer yet":
    "Status di gateway mungkin belum menampilkan transfer terakhir",
  "The gateway's time for refunding this payment method has passed":
    "Batas waktu pengembalian untuk metode ini di gateway sudah lewat",
  "The gateway's transfers for this refund keep failing":
    "Transfer gateway untuk pengembalian ini terus gagal",
  "The key was not accepted: {detail}.": "Kunci tidak diterima: {detail}.",
  "The last call to a gateway for the payout link failed":
    "Panggilan terakhir ke gateway untuk tautan pencairan gagal",
  "The last payout link expired, or its transfer failed":
    "Tautan pencairan terakhir kedaluwarsa atau transfernya gagal",
  "The node could not read them: {detail}.": "Node gagal membacanya: {detail}.",
  "The order had already been paid": "Pesanan sudah dibayar sebelumnya",
  "The order had been cancelled": "Pesanan sudah dibatalkan",
  "The order had been voided": "Pesanan sudah dicabut",
  "The payment may belong to another system, so a clerk must check it first":
    "Pembayaran ini mungkin milik sistem lain, sehingga harus diperiksa petugas dahulu",
  "The payment names no known order": "Pembayaran merujuk pesanan yang tidak dikenal",
  "The payment or its refunds cannot be read at the gateway":
    "Pembayaran atau pengembalian dananya tidak dapat dibaca di gateway",
  "The payment that bought the stamps is disputed or has gone back":
    "Pembayaran yang menerbitkan meterai sedang disanggah atau dananya sudah kembali ke pembeli",
  "The request was refused:": "Permintaan ditolak:",
  "The seller voided the stamps": "Penjual mencabut meterai",
  "The seller's balance at the gateway is too low": "Saldo penjual di gateway tidak cukup",
  "The seller's balance at Xendit is too low for a payout link":
    "Saldo penjual di Xendit tidak cukup untuk tautan pencairan",
  "There are no figures yet.": "Belum ada data.",
  "These figures are stale: they are from {time}.":
    "Angka ini tidak mutakhir: terakhir diperbarui pukul {time}.",
  "This cluster needs a client certificate in your browser, or an API key. The key is kept until you close this tab.":
    "Klaster ini memerlukan sertifikat klien di peramban Anda atau kunci API. Kunci disimpan hingga tab ini ditutup.",
  "This cluster requires TLS.": "Klaster ini mewajibkan TLS.",
  "This node is not responding: try another one's console.":
    "Node ini tidak merespons: coba konsol di node lain.",
  "This page recovers by itself.": "Halaman ini akan pulih dengan sendirinya.",
  "Today's automatic refunds have reached their cap": "Pengembalian otomatis hari ini sudah mencapai batas",
  "under a minute": "kurang dari semenit",
  Views: "Menu",
  "Virtual account": "Virtual account",
  Voided: "Dicabut",
  "Your role may not see this.": "Peran Anda tidak berhak melihat halaman ini.",
};
