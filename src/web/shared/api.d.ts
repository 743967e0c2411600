// The JSON that the pages read: the fields they use of console.proto, reports.proto,
// books.proto, endpoints.proto, quotas.proto and issuance.proto.

export type SerialStatus = "forged" | "unknown" | "issued" | "stamped" | "voided" | "gap" | "test";

export interface Stamp {
  status: SerialStatus;
  mistyped: boolean;
  unconfirmed: boolean;
  code: string;
  series_code: string;
  number: number;
  document_matches: boolean;
  seal_matches: boolean;
  seal_may_be_lost: boolean;
  face_value_idr: number;
  issued_at_ms: number;
  stamped_at_ms: number;
  voided_at_ms: number;
}

export interface Cluster {
  cluster_name: string;
  node_id: number;
  sampled_at_ms: number;
  leader_id: number;
  members: Member[];
  window_ms: number;
  orders_per_second?: number;
  p99_ms?: number;
  backup: { interval_ms: number; taken_at_ms: number };
  caller: string;
}

export interface Member {
  node_id: number;
  client_address: string;
  voter: boolean;
  contact: "responded" | "unreachable";
  problem: string;
  report?: NodeReport;
  lag_entries?: number;
  p99_ms?: number;
}

export interface NodeReport {
  role: string;
  applied_index: number;
  version: string;
  revision: string;
  level: number;
  started_at_ms: number;
  not_ready: string[];
  refuses_new_orders: boolean;
  repair?: RepairStatus;
  repairs: Repair[];
  fork?: { node_id: number; other_node_id: number; log_index: number; cause: string };
}

export interface RepairStatus {
  state: string;
  cause: string;
  detail: string;
  waits_for: number[];
  history_lost: boolean;
}

export interface Repair {
  number: number;
  cause: string;
  detail: string;
  started_at_ms: number;
  finished_at_ms: number;
}

export interface DueSum {
  refunds: number;
  amount_idr: number;
}

export interface Money {
  now_ms: number;
  totals: Totals;
  paid_not_issued: number;
  due_by_reason: { reason: string; due: DueSum }[];
  due_by_age: { age_min_ms: number; due: DueSum }[];
  due_not_aged?: DueSum;
  surveyed_at_ms: number;
  due_by_status: (RefundStatus & { due: DueSum })[];
  oldest_due: Refund[];
  oldest_others: Refund[];
  refund_policy: RefundPolicy;
  spent_today_idr: number;
  refunds_held: boolean;
  stock: { series: Series; free: number }[];
}

export interface Totals {
  serials_issued: number;
  received_idr: number;
  issued_value_idr: number;
  refunds_due: number;
  refund_due_idr: number;
  refunded_idr: number;
  reversed_idr: number;
  held_idr: number;
  fees_idr: number;
  lost_idr: number;
}

export interface Series {
  series_code: string;
  state: "on_sale" | "paused" | "closed";
  capacity: number;
  face_value_idr: number;
  issued: number;
  reserved: number;
  voided: number;
  replacements: number;
  gaps: { first_number: number; end_number: number }[];
}

export interface PaymentName {
  gateway: string;
  payment_id: string;
}

export interface RefundPolicy {
  midtrans: boolean;
  xendit: boolean;
  payout_links: boolean;
  dry_run: boolean;
  daily_cap_idr: number;
  second_clerk_above_idr?: number;
}

export interface RefundStatus {
  state: string;
  payer: string;
  obstacle: string;
  explanation: string;
}

export interface Attempt {
  number: number;
  link: number;
  state: string;
  key: string;
  reference: string;
  started_at_ms: number;
  sends: number;
}

export interface Refund extends RefundStatus {
  payment: PaymentName;
  order_id: string;
  amount_idr: number;
  reason: string;
  due_at_ms: number;
  settled?: { reference: string; settled_at_ms: number };
  returned_idr: number;
  method: string;
  refundable_until_ms: number;
  attempt?: Attempt;
  claim?: { batch: string; clerk: string; claimed_at_ms: number; amount_idr: number };
  assumed_duplicates?: {
    settlement: { reference: string; position: { log_index: number; offset: number } };
    amount_idr: number;
  }[];
}

export interface Found {
  stamp?: Stamp;
  payments: { payment: PaymentName; order_id: string }[];
  history?: History;
  incomplete: boolean;
}

export interface History {
  order_id: string;
  order?: Order;
  events: OrderEvent[];
  refunds: Refund[];
  now_ms: number;
}

export interface Position {
  log_index: number;
  offset: number;
}

export interface Order {
  order_id: string;
  placed_at_ms: number;
  issued_at_ms: number;
  account_id: string;
  series_code: string;
  quantity: number;
  amount_idr: number;
  state: string;
  expires_at_ms: number;
  serials?: { first_number: number; codes: string[] };
  stamped: number;
  revoked: number;
}

export interface OrderEvent {
  position: Position;
  at_ms: number;
  caller?: string;
  change?: string;
  payment?: Payment;
  stamping?: { series_code: string; number: number; document_sha256: string; document_ref: string };
  seal?: { series_code: string; number: number; sealed_sha256: string };
  refund_due?: Refund;
  refund_settled?: Refund;
  reversal?: { payment: PaymentName; reversal: Reversal };
  wrong_entry?: Correction;
  correction?: Correction;
  refund_part_paid?: Refund;
  transfer_failed?: TransferFailed;
  dispute_won?: TransferFailed;
  refused?: RefusedCommand;
}

export interface RefusedCommand {
  action: string;
  reason: string;
  message: string;
  payment?: PaymentName;
}

export interface Payment {
  name: PaymentName;
  amount_idr: number;
  fee_idr: number;
  outcome: string;
  aliases: string[];
  method: string;
  open_disputes: string[];
  order_id: string;
  refund?: Refund;
  reversals: Reversal[];
}

export interface TransferFailed {
  payment: PaymentName;
  transfer: { reference: string; reversal?: Reversal; amount_idr: number; made_due_idr: number };
}

export interface Reversal {
  position: Position;
  reference: string;
  kind: string;
  amount_idr: number;
  refund_part_idr: number;
  stamps_voided: number;
  loss_idr: number;
}

export interface Correction {
  paid_twice?: boolean;
  payment: PaymentName;
  outcome: string;
  amount_idr: number;
  reason: string;
  stamps_voided: number;
  loss_idr: number;
}

export interface ListPage {
  records: ListedRecord[];
  next_page_token: string;
  next_at_ms: number;
  gateways: string[];
  series_codes: string[];
  refunds_held: boolean;
}

export interface ListedRecord {
  at_ms: number;
  order?: Order;
  portal: string;
  payment?: Payment;
  payment_state: string;
}

export interface Account {
  portal: string;
  unused: number;
  series: { series_code: string; unused: number }[];
  unpaid_stamps?: number;
  unpaid_stamps_max?: number;
}

export interface UsedStamps {
  stamps: UsedStamp[];
  next_page_token: string;
}

export interface UsedStamp {
  order_id: string;
  series_code: string;
  number: number;
  code: string;
  document_sha256: string;
  document_ref: string;
  stamped_at_ms: number;
}

export interface Matches {
  account_ids: string[];
  similar_account_ids: string[];
  payments: PaymentName[];
  orders: Order[];
  has_more_ids: boolean;
  mentions: { kind: string; order_id: string; at_ms: number }[];
  next_page_token: string;
  next_at_ms: number;
  digest_withheld: boolean;
}

export interface SalesCount {
  report?: SalesReport;
}

export interface SalesReport {
  mark: { ledger_time_ms: number };
  today: { day: string; sales: Sales };
  period: Sales;
  days: { day: string; sales: Sales }[];
  portals: { portal: string; sales: Sales }[];
  all: Sales;
  totals: Totals;
  disputes: Disputes;
}

export interface Disputes {
  open_payments: number;
  open_idr: number;
  oldest_open: Payment[];
  charged_back_payments: number;
  charged_back_idr: number;
}

export interface Sales {
  orders: number;
  stamps: number;
  value_idr: number;
  void_stamps: number;
  void_value_idr: number;
}

export interface Nodes {
  nodes: NodeDetails[];
  restored_at_ms?: number;
}

export interface NodeDetails {
  node_id: number;
  disk?: { size_bytes: number; free_bytes: number; floor_bytes: number };
  shed: { class: string; calls: number }[];
  certificates: Certificate[];
  backup: {
    verified_at_ms: number;
    archive_interval_ms: number;
    archived_at_ms: number;
    has_problem: boolean;
  };
  events: NodeEvent[];
  load: LoadSample[];
  failing_checks: string[];
}

export interface Certificate {
  name: string;
  valid_from_ms: number;
  expires_at_ms: number;
}

export interface NodeEvent {
  name: string;
  level: string;
  fields: string[];
  at_ms: number;
  times: number;
}

export interface LoadSample {
  at_ms: number;
  orders_per_second?: number;
  p99_ms?: number;
  shed_per_second: number;
}

export interface Quotas {
  default_terms: QuotaTerms;
  portals: PortalQuota[];
  incomplete: boolean;
}

export interface QuotaTerms {
  portal_limit?: { stamps?: number };
  account_limit?: { stamps?: number };
}

export interface PortalQuota {
  portal: string;
  terms: QuotaTerms;
  portal_stamps_max?: number;
  account_stamps_max?: number;
  unpaid_stamps: number;
}

export interface Endpoint {
  portal: string;
  state: string;
  target: { url: string };
  failures: number;
  problem: string;
}

export interface BookAmounts {
  balance_idr: number;
  received_idr: number;
  refunded_idr: number;
  reversed_idr: number;
  issued_value_idr: number;
  fees_idr: number;
  held_idr: number;
  refund_due_idr: number;
  lost_idr: number;
  stock: number;
  issued: number;
  voided: number;
  used: number;
}

export interface Book {
  name: string;
  opening: BookAmounts;
  lines: { kind: string; movements: number; amounts: BookAmounts }[];
  closing: BookAmounts;
}

export interface Books {
  first_day: string;
  last_day: string;
  zone: string;
  ended: boolean;
  matches_totals: boolean;
  gateways: Book[];
  all_gateways: Book;
  series: Book[];
  all_series: Book;
}

export interface Movement {
  kind: string;
  position: { log_index: number; offset: number };
  at_ms: number;
  payment?: PaymentName;
  series_code: string;
  order_id: string;
  reference: string;
  amounts: BookAmounts;
  cash_account: string;
}

export interface MovementPage {
  records: Movement[];
  next_page_token: string;
}
