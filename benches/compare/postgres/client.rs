//! Client for PostgreSQL's extended query protocol, with prepared statements and binary values.
//!
//! pgbench cannot build arrays, so it cannot send a batch. Like the gRPC client, this one makes one
//! round trip for a call, and decodes only what it checks.

use bytes::BufMut;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use uuid::Uuid;

use crate::support::failed::BenchError;

const PROTOCOL_VERSION: u32 = 3 << 16;
/// A list of format codes that makes every value binary.
const ALL_BINARY: [u8; 4] = [0, 1, 0, 1];
const LENGTH_BYTES: usize = 4;

#[derive(Clone, Copy)]
pub enum Value<'a> {
    Bytes(&'a [u8]),
    Integer(i64),
    Text(&'a str),
    Id(Uuid),
}

impl Value<'_> {
    /// Returns the OIDs of its type, and of an array of that type.
    const fn oids(self) -> (u32, u32) {
        match self {
            Self::Bytes(_) => (17, 1001),
            Self::Integer(_) => (20, 1016),
            Self::Text(_) => (25, 1009),
            Self::Id(_) => (2950, 2951),
        }
    }

    fn write(self, out: &mut Vec<u8>) {
        write_sized(out, 0, |out| match self {
            Self::Bytes(bytes) => out.put_slice(bytes),
            Self::Integer(number) => out.put_i64(number),
            Self::Text(text) => out.put_slice(text.as_bytes()),
            Self::Id(id) => out.put_slice(id.as_bytes()),
        });
    }
}

pub struct Client {
    stream: BufReader<TcpStream>,
    slot: usize,
    /// Each statement's text, and whether it takes arrays. Its position is its name.
    prepared: Vec<(&'static str, bool)>,
    buffer: Vec<u8>,
}

impl Client {
    /// `slot` replaces `:slot` in this connection's statements.
    pub async fn connect(port: u16, slot: usize) -> Result<Self, BenchError> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let mut buffer = Vec::new();
        write_sized(&mut buffer, LENGTH_BYTES, |out| {
            out.put_u32(PROTOCOL_VERSION);
            out.put_slice(b"user\0bench\0database\0postgres\0\0");
        });
        let mut client =
            Self { stream: BufReader::new(stream), slot, prepared: Vec::new(), buffer };
        client.exchange().await?;
        Ok(client)
    }

    /// Runs a statement as one transaction, which must return a row for each of `rows`. One row is
    /// sent as plain parameters, and several as an array for each column. `:rows` selects either.
    pub async fn execute<const N: usize>(
        &mut self,
        sql: &'static str,
        rows: &[[Value<'_>; N]],
    ) -> Result<(), BenchError> {
        self.buffer.clear();
        let name = self.prepare(sql, &rows[0], rows.len() > 1);
        // Bind and Execute use the unnamed portal, and Sync commits.
        write_message(&mut self.buffer, b'B', |out| {
            out.put_slice(format!("\0{name}\0").as_bytes());
            out.put_slice(&ALL_BINARY);
            out.put_u16(N as u16);
            (0..N).for_each(|column| write_column(out, rows, column));
            out.put_slice(&ALL_BINARY);
        });
        write_message(&mut self.buffer, b'E', |out| out.put_slice(&[0; 5]));
        write_message(&mut self.buffer, b'S', |_| {});
        let returned = self.exchange().await?;
        if returned != rows.len() {
            let cause = format!("{} requests got {returned} rows from\n{sql}", rows.len());
            return Err(BenchError::failed("a call to PostgreSQL", cause));
        }
        Ok(())
    }

    /// Returns the statement's name, and queues a Parse message at its first use.
    fn prepare(&mut self, sql: &'static str, row: &[Value<'_>], is_batch: bool) -> usize {
        if let Some(name) = self.prepared.iter().position(|known| *known == (sql, is_batch)) {
            return name;
        }
        let name = self.prepared.len();
        self.prepared.push((sql, is_batch));
        let function = if is_batch { "unnest" } else { "" };
        let columns: Vec<_> = (1..=row.len()).map(|nth| format!("{function}(${nth})")).collect();
        let text = sql
            .replace(":rows", &format!("SELECT {}", columns.join(", ")))
            .replace(":slot", &self.slot.to_string());
        write_message(&mut self.buffer, b'P', |out| {
            out.put_slice(format!("{name}\0{text}\0").as_bytes());
            out.put_u16(row.len() as u16);
            for value in row {
                let (single, array) = value.oids();
                out.put_u32(if is_batch { array } else { single });
            }
        });
        name
    }

    /// Sends the buffer, and returns the number of rows that come before ReadyForQuery.
    async fn exchange(&mut self) -> Result<usize, BenchError> {
        self.stream.write_all(&self.buffer).await?;
        let mut rows = 0;
        loop {
            let tag = self.stream.read_u8().await?;
            let length = self.stream.read_u32().await? as usize;
            self.buffer.resize(length - LENGTH_BYTES, 0);
            self.stream.read_exact(&mut self.buffer).await?;
            match tag {
                b'D' => rows += 1,
                b'Z' => return Ok(rows),
                b'E' => {
                    let fields = String::from_utf8_lossy(&self.buffer).replace('\0', " ");
                    return Err(BenchError::failed("a call to PostgreSQL", fields));
                }
                _ => {}
            }
        }
    }
}

fn write_column<const N: usize>(out: &mut Vec<u8>, rows: &[[Value<'_>; N]], column: usize) {
    let first = rows[0][column];
    if rows.len() == 1 {
        first.write(out);
        return;
    }
    write_sized(out, 0, |out| {
        // The header has the dimensions, a null flag, the type, the size and the first index.
        for field in [1, 0, first.oids().0, rows.len() as u32, 1] {
            out.put_u32(field);
        }
        rows.iter().for_each(|row| row[column].write(out));
    });
}

fn write_message(out: &mut Vec<u8>, tag: u8, body: impl FnOnce(&mut Vec<u8>)) {
    out.push(tag);
    write_sized(out, LENGTH_BYTES, body);
}

/// Writes a body after its length plus `extra`. A message's length counts itself, unlike a value's.
fn write_sized(out: &mut Vec<u8>, extra: usize, body: impl FnOnce(&mut Vec<u8>)) {
    out.put_u32(0);
    let start = out.len();
    body(out);
    let length = (out.len() - start + extra) as u32;
    out[start - LENGTH_BYTES..start].copy_from_slice(&length.to_be_bytes());
}
