//! The requests of `bank`. That workload takes its accounts for granted, and a service must open each one first.

use super::client::HttpClient;
use super::message::Field;
use super::pointer::{as_written, find};
use super::route::Route;
use crate::error::{Error, ErrorKind};
use crate::request::Request;
use crate::settings::Settings;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::OnceCell;

/// Most passes over the accounts in one `balances`, if each account takes a request.
const PASSES_MAX: usize = 10;

#[derive(Default)]
pub(super) struct Accounts {
    /// The service's id of each account, once it is open.
    ids: parking_lot::Mutex<BTreeMap<i64, Arc<OnceCell<Value>>>>,
    has_transferred: AtomicBool,
    has_found_balance: AtomicBool,
}

impl Accounts {
    /// Whether missing accounts may count as new ones. If no read has ever found an account although there are some, a mistake
    /// in the request is likelier than their loss.
    fn may_be_new(&self) -> bool {
        self.has_found_balance.load(Relaxed) || !self.has_transferred.load(Relaxed)
    }

    fn found(&self, balance: Value) -> Value {
        self.has_found_balance.store(true, Relaxed);
        as_written(balance)
    }
}

pub(super) fn check(routes: &[Route], settings: &Settings) -> Result<(), Error> {
    if settings.nodes.len() > 1 && routes.iter().any(|route| route.name == "open" && route.result.is_some()) {
        return Err(Error::setting(
            "[requests.open]: the nodes cannot share the ids of `result`; send `${account}` as the id, or test one node",
        ));
    }
    Ok(())
}

impl HttpClient {
    /// Returns the id of an account.
    async fn open(&mut self, account: i64, initial: i64) -> Result<Value, Error> {
        let service = Arc::clone(&self.service);
        let number = service.first_key + account;
        let Some(route) = service.route("open") else { return Ok(number.into()) };
        let cell = Arc::clone(service.accounts.ids.lock().entry(account).or_default());
        let fields = [("account", Field::Integer(number)), ("initial", Field::Integer(initial))];
        let open = async {
            match self.ask(route, &fields).await {
                Ok(response) if route.result.is_some() => route.result(response, &fields),
                Ok(_) => Ok(number.into()),
                // It exists already.
                Err(error) if error.kind == ErrorKind::Precondition && route.result.is_none() => {
                    Ok(number.into())
                }
                Err(error) => Err(error),
            }
        };
        let opened = cell.get_or_try_init(|| open).await.cloned();
        // The workload's own request has not been sent.
        opened.map_err(|error| match error.kind {
            ErrorKind::Unsupported => error,
            _ => error.before_request().at("[requests.open]"),
        })
    }

    pub(super) async fn transfer(&mut self, route: &Route, request: Request<'_>) -> Result<(), Error> {
        let initial = request.integer("initial")?;
        let from = self.open(request.integer("from")?, initial).await?;
        let to = self.open(request.integer("to")?, initial).await?;
        let fields = [
            ("from", Field::Json(&from)),
            ("to", Field::Json(&to)),
            ("amount", Field::Integer(request.integer("amount")?)),
            ("initial", Field::Integer(initial)),
        ];
        self.ask(route, &fields).await?;
        self.service.accounts.has_transferred.store(true, Relaxed);
        Ok(())
    }

    pub(super) async fn balances(&mut self, route: &Route, request: Request<'_>) -> Result<Value, Error> {
        let initial = request.integer("initial")?;
        let mut ids = Vec::new();
        for account in request.list("accounts")?.iter().filter_map(Value::as_i64) {
            ids.push(self.open(account, initial).await?);
        }
        if !route.sends("account") {
            return self.read_together(route, &ids, initial).await;
        }
        // Single reads are no snapshot. Two equal passes are one, unless transfers between them have undone each other.
        let service = Arc::clone(&self.service);
        let mut last = Value::Null;
        for _ in 0..PASSES_MAX {
            let mut pass = Vec::new();
            for id in &ids {
                let fields = [("account", Field::Json(id)), ("initial", Field::Integer(initial))];
                pass.push(match self.ask(route, &fields).await {
                    Ok(response) => service.accounts.found(route.result(response, &fields)?),
                    Err(error) if error.kind == ErrorKind::NotFound => initial.into(),
                    Err(error) => return Err(error),
                });
            }
            if !service.accounts.may_be_new() {
                return Err(no_account());
            }
            if last.as_array() == Some(&pass) {
                return Ok(last);
            }
            last = pass.into();
        }
        Err(Error::new(
            ErrorKind::Conflict,
            "the balances kept changing; lower --rate, or read all accounts with one request",
        ))
    }

    async fn read_together(&mut self, route: &Route, ids: &[Value], initial: i64) -> Result<Value, Error> {
        let service = Arc::clone(&self.service);
        let opens_accounts = service.route("open").is_some();
        let all = Value::from(ids);
        let fields = [("accounts", Field::Json(&all)), ("initial", Field::Integer(initial))];
        let response = self.ask(route, &fields).await?;
        if route.result.as_ref().is_none_or(|pointer| pointer.0.slots().next().is_none()) {
            return route.result(response, &fields).map(as_written);
        }
        let answer = response.json()?;
        let balance = |id| {
            let pointer = route.pointer(&[("account", Field::Json(id))])?;
            match find(&answer, &pointer) {
                Some(balance) => Ok(service.accounts.found(balance)),
                None if opens_accounts => Err(route.lacks(response, &pointer)),
                None => Ok(initial.into()),
            }
        };
        let balances = ids.iter().map(balance).collect::<Result<Value, Error>>()?;
        if service.accounts.may_be_new() { Ok(balances) } else { Err(no_account()) }
    }
}

fn no_account() -> Error {
    let cause = "[requests.balances] has never found an account, although transfers have succeeded; check its `path` and `result`";
    Error::new(ErrorKind::Refused, cause)
}
