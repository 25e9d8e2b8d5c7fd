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
use tokio::sync::OnceCell;

/// Most passes over the accounts in one `balances`, if each account takes a request.
const PASSES_MAX: usize = 10;

/// The service's id of each account, once it is open.
#[derive(Default)]
pub(super) struct Accounts(parking_lot::Mutex<BTreeMap<i64, Arc<OnceCell<Value>>>>);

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
        let cell = Arc::clone(service.accounts.0.lock().entry(account).or_default());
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
        self.ask(route, &fields).await.map(drop)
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
        let mut last = Value::Null;
        for _ in 0..PASSES_MAX {
            let mut pass = Vec::new();
            for id in &ids {
                let fields = [("account", Field::Json(id)), ("initial", Field::Integer(initial))];
                pass.push(match self.ask(route, &fields).await {
                    Ok(response) => as_written(route.result(response, &fields)?),
                    Err(error) if error.kind == ErrorKind::NotFound => initial.into(),
                    Err(error) => return Err(error),
                });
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
        let opens_accounts = self.service.route("open").is_some();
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
                Some(balance) => Ok(as_written(balance)),
                None if opens_accounts => Err(route.lacks(response, &pointer)),
                None => Ok(initial.into()),
            }
        };
        ids.iter().map(balance).collect()
    }
}
