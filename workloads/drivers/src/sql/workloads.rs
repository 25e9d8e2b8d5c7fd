//! The requests of the workloads as statements.
//!
//! A transaction waits for the answer to each statement, as an application does. In a pipeline, transactions would hardly overlap,
//! and their anomalies would stay hidden.

use super::driver::Store;
use super::session::Session;
use super::{Isolation, Rows};
use crate::Argument::{Integer, Text};
use crate::{Error, ErrorKind, Request, stored};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) const OTHER_VALUE: &str = "the key has another value, or none";
/// Time between a select and its insert, which lets transactions overlap on a fast machine.
const THINK_TIME: Duration = Duration::from_millis(20);

pub(super) fn no_such_key() -> Error {
    Error::new(ErrorKind::NotFound, "the key does not exist")
}

pub(super) fn only_reads(request: Request<'_>) -> bool {
    match request.kind() {
        "txn" => request.list("txn").is_ok_and(|steps| steps.iter().all(|step| step[0] == "r")),
        kind => matches!(kind, "read" | "balances" | "select"),
    }
}

pub(super) struct Workloads<'a> {
    pub store: &'a Store,
    pub session: &'a mut Session,
}

impl Workloads<'_> {
    pub(super) async fn answer(mut self, request: Request<'_>) -> Result<Value, Error> {
        let schema = &self.store.schema;
        let statements = match request.kind() {
            "txn" => vec![&schema.get, &schema.append, &schema.put],
            "transfer" => vec![&schema.balances, &schema.set_balance],
            "select" | "select_insert" => vec![&schema.numbers, &schema.insert_number],
            _ => return self.single_statement(request).await,
        };
        let isolation = self.store.isolation.unwrap_or(Isolation::SERIALIZABLE);
        self.session.begin(Some(isolation), statements.into_iter()).await?;
        let outcome = match request.kind() {
            "txn" => self.steps(request).await,
            "transfer" => self.transfer(request).await,
            _ => self.select_and_insert(request).await,
        };
        self.session.end(outcome).await
    }

    async fn single_statement(&mut self, request: Request<'_>) -> Result<Value, Error> {
        let schema = &self.store.schema;
        let integer = |field| request.integer(field).map(Integer);
        let text = |field| request.field(field).map(Value::to_string);
        match request.kind() {
            "read" => return Ok(json!({ "value": self.read(request).await? })),
            "balances" => {
                let accounts: Vec<i64> = request.list("accounts")?.iter().filter_map(Value::as_i64).collect();
                return Ok(
                    json!({ "balances": self.balances(&accounts, request.integer("initial")?).await? }),
                );
            }
            "write" => {
                self.session.execute(&schema.put, &[integer("key")?, Text(&text("value")?)]).await?;
            }
            "cas" => {
                let arguments = [Text(&text("to")?), integer("key")?, Text(&text("from")?)];
                self.session.change(&schema.swap, &arguments, OTHER_VALUE).await?;
            }
            "add" if request.has("delta") => {
                self.session.execute(&schema.add_to_counter, &[integer("delta")?]).await?;
            }
            "add" => {
                self.session.execute(&schema.add_element, &[integer("element")?]).await?;
            }
            "acquire" => {
                self.session.execute(&schema.acquire, &[integer("key")?, integer("holder")?]).await?;
            }
            "release" => {
                let arguments = [integer("key")?, integer("holder")?];
                self.session
                    .change(&schema.release, &arguments, "this holder does not have the lock")
                    .await?;
            }
            _ => return Err(request.unsupported()),
        }
        Ok(Value::Null)
    }

    async fn read(&mut self, request: Request<'_>) -> Result<Value, Error> {
        let schema = &self.store.schema;
        if request.has("key") {
            let rows = self.session.execute(&schema.get, &[Integer(request.integer("key")?)]).await?;
            rows.first().map(stored).ok_or_else(no_such_key)
        } else if self.store.has_counter {
            Ok(self.session.execute(&schema.counter, &[]).await?.first().map_or(0.into(), stored))
        } else {
            self.session.execute(&schema.elements, &[]).await.map(all_cells)
        }
    }

    async fn steps(&mut self, request: Request<'_>) -> Result<Value, Error> {
        let schema = &self.store.schema;
        let mut steps = request.list("txn")?.to_vec();
        for step in &mut steps {
            let Some([name, key, value]) = step.as_array_mut().map(Vec::as_mut_slice) else {
                return Err(request.unsupported());
            };
            let key = Integer(key.as_i64().ok_or_else(|| request.unsupported())?);
            let (statement, text) = match name.as_str() {
                Some("r") => {
                    *value =
                        self.session.execute(&schema.get, &[key]).await?.first().map_or(Value::Null, record);
                    continue;
                }
                Some("append") => (&schema.append, format!(",{value}")),
                Some("w") => (&schema.put, value.to_string()),
                _ => return Err(request.unsupported()),
            };
            self.session.execute(statement, &[key, Text(&text)]).await?;
        }
        Ok(json!({ "txn": steps }))
    }

    /// The client computes the new balances, so only the isolation of the transaction keeps their total.
    async fn transfer(&mut self, request: Request<'_>) -> Result<Value, Error> {
        let amount = request.integer("amount")?;
        let mut changes = [(request.integer("from")?, -amount), (request.integer("to")?, amount)];
        // Locks in one order cause fewer deadlocks.
        changes.sort_unstable();
        for (account, change) in changes {
            let balance =
                self.balances(&[account], request.integer("initial")?).await?[0].saturating_add(change);
            if change < 0 && balance < 0 {
                return Err(Error::new(ErrorKind::Precondition, "the balance is too low"));
            }
            self.session
                .execute(&self.store.schema.set_balance, &[Integer(account), Integer(balance)])
                .await?;
        }
        Ok(Value::Null)
    }

    async fn balances(&mut self, accounts: &[i64], initial: i64) -> Result<Vec<i64>, Error> {
        let range = [accounts.iter().min(), accounts.iter().max()].map(|end| Integer(*end.unwrap_or(&0)));
        let rows = self.session.execute(&self.store.schema.balances, &range).await?;
        let numbers: Vec<i64> = rows.cells().map(|cell| stored(cell).as_i64().unwrap_or(-1)).collect();
        let written: BTreeMap<i64, i64> =
            numbers.as_chunks().0.iter().map(|&[account, sum]| (account, sum)).collect();
        Ok(accounts.iter().map(|account| *written.get(account).unwrap_or(&initial)).collect())
    }

    async fn select_and_insert(&mut self, request: Request<'_>) -> Result<Value, Error> {
        let schema = &self.store.schema;
        let integer = |field| request.integer(field).map(Integer);
        let predicate = [integer("key")?, integer("low")?, integer("high")?];
        let rows = all_cells(self.session.execute(&schema.numbers, &predicate).await?);
        if request.kind() == "select" {
            return Ok(json!({ "rows": rows }));
        }
        tokio::time::sleep(THINK_TIME).await;
        self.session.execute(&schema.insert_number, &[integer("key")?, integer("row")?]).await?;
        let again = all_cells(self.session.execute(&schema.numbers, &predicate).await?);
        Ok(json!({ "rows": rows, "again": again }))
    }
}

fn all_cells(rows: &Rows) -> Value {
    rows.cells().map(stored).collect()
}

/// A register is stored as JSON, and a list as its elements with a comma before each.
fn record(text: &[u8]) -> Value {
    let Some(elements) = text.strip_prefix(b",") else { return stored(text) };
    match stored(&[b"[", elements, b"]"].concat()) {
        list @ Value::Array(_) => list,
        damaged => json!([damaged]),
    }
}
