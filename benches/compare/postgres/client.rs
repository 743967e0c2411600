//! One caller's connection to PostgreSQL, with its prepared statements.
//!
//! pgbench cannot build arrays, so it cannot send a batch. Like the gRPC client, this one makes one
//! round trip for a call, and decodes only what it checks.

use std::error::Error;

use bytes::BytesMut;
use tokio::net::TcpStream;
use tokio_postgres::types::{IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Config, NoTls, Statement};
use uuid::Uuid;

use crate::support::failed::BenchError;

#[derive(Debug, Clone, Copy)]
pub enum Value<'a> {
    Bytes(&'a [u8]),
    Integer(i64),
    Text(&'a str),
    Id(Uuid),
}

impl Value<'_> {
    fn parameter_type(self, is_batch: bool) -> Type {
        let (single, array) = match self {
            Self::Bytes(_) => (Type::BYTEA, Type::BYTEA_ARRAY),
            Self::Integer(_) => (Type::INT8, Type::INT8_ARRAY),
            Self::Text(_) => (Type::TEXT, Type::TEXT_ARRAY),
            Self::Id(_) => (Type::UUID, Type::UUID_ARRAY),
        };
        if is_batch { array } else { single }
    }
}

impl ToSql for Value<'_> {
    fn to_sql(
        &self,
        ty: &Type,
        out: &mut BytesMut,
    ) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        match self {
            Self::Bytes(bytes) => bytes.to_sql(ty, out),
            Self::Integer(number) => number.to_sql(ty, out),
            Self::Text(text) => text.to_sql(ty, out),
            Self::Id(id) => id.as_bytes().as_slice().to_sql(ty, out),
        }
    }

    /// A statement is prepared with the types of its values.
    fn accepts(_: &Type) -> bool {
        true
    }

    to_sql_checked!();
}

pub struct Client {
    session: tokio_postgres::Client,
    slot: usize,
    /// Statements by their text, and by whether they take arrays.
    prepared: Vec<((&'static str, bool), Statement)>,
}

impl Client {
    /// `slot` replaces `:slot` in this connection's statements.
    pub async fn connect(port: u16, slot: usize) -> Result<Self, BenchError> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let mut config = Config::new();
        config.user("bench").dbname("postgres");
        let (session, driver) = config.connect_raw(stream, NoTls).await?;
        tokio::spawn(driver);
        Ok(Self { session, slot, prepared: Vec::new() })
    }

    /// Runs a statement as one transaction, which must return a row for each of `rows`. One row is
    /// sent as plain parameters, and several as an array for each column. `:rows` selects either.
    pub async fn execute<const N: usize>(
        &mut self,
        sql: &'static str,
        rows: &[[Value<'_>; N]],
    ) -> Result<(), BenchError> {
        let is_batch = rows.len() > 1;
        let statement = self.prepare(sql, &rows[0], is_batch).await?;
        let returned = if is_batch {
            let columns: [Vec<Value<'_>>; N] =
                std::array::from_fn(|column| rows.iter().map(|row| row[column]).collect());
            self.session.execute_raw(&statement, columns).await?
        } else {
            self.session.execute_raw(&statement, rows[0]).await?
        };
        if returned != rows.len() as u64 {
            let cause = format!("{} requests got {returned} rows from\n{sql}", rows.len());
            return Err(BenchError::failed("a call to PostgreSQL", cause));
        }
        Ok(())
    }

    /// Asks the server only at a statement's first use.
    async fn prepare(
        &mut self,
        sql: &'static str,
        row: &[Value<'_>],
        is_batch: bool,
    ) -> Result<Statement, BenchError> {
        let key = (sql, is_batch);
        if let Some((_, statement)) = self.prepared.iter().find(|(known, _)| *known == key) {
            return Ok(statement.clone());
        }
        let function = if is_batch { "unnest" } else { "" };
        let columns: Vec<_> = (1..=row.len()).map(|nth| format!("{function}(${nth})")).collect();
        let text = sql
            .replace(":rows", &format!("SELECT {}", columns.join(", ")))
            .replace(":slot", &self.slot.to_string());
        let types: Vec<_> = row.iter().map(|value| value.parameter_type(is_batch)).collect();
        let statement = self.session.prepare_typed(&text, &types).await?;
        self.prepared.push((key, statement.clone()));
        Ok(statement)
    }
}

impl From<tokio_postgres::Error> for BenchError {
    fn from(error: tokio_postgres::Error) -> Self {
        // The server's message is only in the source.
        let source = error.source().map(|source| format!(": {source}")).unwrap_or_default();
        Self::failed("a call to PostgreSQL", format!("{error}{source}"))
    }
}
