//! Checks and compiles the tables `[requests.NAME]`.

use super::message::{Encoding, Parse, Pieces};
use super::outcome::{Outcomes, Patterns};
use super::pointer::Pointer;
use super::workload;
use crate::error::{Error, ErrorKind};
use crate::named::NamedRequest;
use crate::settings::Settings;
use crate::template::{Part, Template};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

const JSON: &str = "application/json";

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Table {
    method: Option<String>,
    path: String,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    body: Option<Value>,
    result: Option<String>,
    ok: Option<Patterns>,
    not_found: Option<Patterns>,
    precondition_failed: Option<Patterns>,
    conflict: Option<Patterns>,
    refused: Option<Patterns>,
}

#[derive(Debug)]
pub(super) struct Route {
    pub name: String,
    /// Whether it has the name of a workload's request, and can stand for that.
    pub is_of_workload: bool,
    pub is_mixed_in_bench: bool,
    /// The names of the slots. Those of a bench come first.
    pub placeholders: Vec<String>,
    /// The request line and the headers, but for `Host` and `Content-Length`.
    pub head: Pieces,
    pub has_host: bool,
    /// `None` if the request has no `Content-Length`.
    pub body: Option<Pieces>,
    pub is_head: bool,
    /// Whether its method is one that RFC 9110 calls safe.
    pub only_reads: bool,
    pub result: Option<Pointer>,
    pub outcomes: Outcomes,
}

/// A bench leaves out the requests of workloads, unless their names are a coincidence: no request of the file needs a workload.
pub(super) fn compile(settings: &Settings) -> Result<Vec<Route>, Error> {
    let compile = |request: &NamedRequest| {
        Route::new(request, request.parse()?, settings).map_err(|why| request.wrong(why))
    };
    let mut routes = settings.requests.iter().map(compile).collect::<Result<Vec<Route>, Error>>()?;
    let needs_workload = |(route, request): (&Route, &NamedRequest)| {
        route.result.is_some() || route.slots().any(|slot| slot >= request.placeholders().len())
    };
    let has = |name: &str| routes.iter().any(|route| route.name == name);
    let has_workload =
        has("read") && has("write") || routes.iter().zip(&settings.requests).any(needs_workload);
    for (route, request) in routes.iter_mut().zip(&settings.requests) {
        route.is_of_workload = workload::fields(&route.name).is_some() && request.draw.is_empty();
        let is_once = [workload::SETUP, workload::CLEANUP].contains(&&*route.name);
        route.is_mixed_in_bench = !(route.is_of_workload && (has_workload || is_once));
        if route.result.is_some() && !route.is_of_workload {
            return Err(request.wrong(
                "`result` belongs to the requests of workloads, such as `read`, and these have no `draw`",
            ));
        }
    }
    Ok(routes)
}

/// Whether a method or the name of a header has the form of RFC 9110, section 5.6.2.
fn is_token(text: &str) -> bool {
    !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte))
}

impl Route {
    fn new(request: &NamedRequest, table: Table, settings: &Settings) -> Result<Route, Error> {
        let mut names = request.placeholders();
        if request.draw.is_empty() {
            let of_workload = workload::fields(&request.name).unwrap_or_default();
            names.extend(of_workload.iter().filter(|field| !NamedRequest::COMMON.contains(field)));
        }
        let parse = |text: &str| Template::parse(text, &names, settings);
        let header = |name: &str| {
            table.headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value)
        };

        let method = table.method.as_deref().unwrap_or(if table.body.is_some() { "POST" } else { "GET" });
        let method = method.to_ascii_uppercase();
        if !is_token(&method) || method == "CONNECT" {
            return Err(Error::setting(format!(
                "`{method}` is no method for a request; write one such as GET or PUT"
            )));
        }
        if !table.path.starts_with('/') {
            return Err(Error::setting(
                "`path` begins with `/`, since the request goes to the nodes or to --endpoints",
            ));
        }
        let mut head = Pieces::default();
        head.push_text(&format!("{method} "));
        head.push_target(&parse(&table.path)?);
        head.push_text(" HTTP/1.1\r\n");
        for (name, value) in &table.headers {
            push_header(&mut head, name, &parse(value)?)?;
        }
        let is_json = table
            .body
            .as_ref()
            .is_some_and(|body| body.as_str().is_none_or(|text| text.trim_start().starts_with(['{', '['])));
        let kind = header("content-type").map_or(if is_json { JSON } else { "text/plain" }, String::as_str);
        let login = settings
            .login()
            .map(|login| STANDARD.encode(format!("{login}:{}", settings.password().unwrap_or_default())));
        let defaults = [
            // Some gateways refuse a request without it.
            ("User-Agent", Some("assay".to_owned())),
            ("Content-Type", table.body.is_some().then(|| kind.to_owned())),
            ("Authorization", login.map(|login| format!("Basic {login}"))),
        ];
        for (name, value) in defaults {
            if let (None, Some(value)) = (header(name), value) {
                head.push_text(&format!("{name}: {value}\r\n"));
            }
        }
        let body = match &table.body {
            Some(body) => Some(compile_body(body, &kind.to_ascii_lowercase(), &names, &parse)?),
            None => ["POST", "PUT", "PATCH"].contains(&&*method).then(Pieces::default),
        };
        let has_host = header("host").is_some();
        let errors = [
            (ErrorKind::NotFound, table.not_found),
            (ErrorKind::Precondition, table.precondition_failed),
            (ErrorKind::Conflict, table.conflict),
            (ErrorKind::Refused, table.refused),
        ];
        Ok(Route {
            name: request.name.clone(),
            is_of_workload: false,
            is_mixed_in_bench: true,
            head,
            has_host,
            body,
            is_head: method == "HEAD",
            only_reads: ["GET", "HEAD", "OPTIONS", "TRACE"].contains(&&*method),
            result: table.result.map(|text| Pointer::new(&parse(&text)?)).transpose()?,
            outcomes: Outcomes::new(table.ok, errors)?,
            placeholders: names.iter().map(|name| (*name).to_owned()).collect(),
        })
    }

    /// The placeholders of the request, without those of its `result`.
    pub(super) fn slots(&self) -> impl Iterator<Item = usize> {
        self.head.slots().chain(self.body.iter().flat_map(Pieces::slots))
    }

    pub(super) fn sends(&self, placeholder: &str) -> bool {
        self.slots().any(|slot| self.placeholders[slot] == placeholder)
    }
}

fn push_header(head: &mut Pieces, name: &str, Template(parts): &Template) -> Result<(), Error> {
    if !is_token(name) {
        return Err(Error::setting(
            "the name of a header has only letters, digits and a few signs such as `-`",
        ));
    }
    if ["content-length", "transfer-encoding"].iter().any(|own| own.eq_ignore_ascii_case(name)) {
        return Err(Error::setting(format!("the header {name} follows from the body; leave it out")));
    }
    head.push_text(&format!("{name}: "));
    for part in parts {
        if let Part::Text(text) | Part::Variable(text) = part
            && text.contains(|letter: char| letter.is_ascii_control() && letter != '\t')
        {
            return Err(Error::setting(format!(
                "the header {name} has a line break or another control character; remove it"
            )));
        }
        head.push(part, Encoding::Header);
    }
    head.push_text("\r\n");
    Ok(())
}

/// `kind` is the content type in lower case.
fn compile_body(body: &Value, kind: &str, names: &[&str], parse: Parse<'_>) -> Result<Pieces, Error> {
    let mut pieces = Pieces::default();
    let Value::String(text) = body else {
        if !kind.contains("json") {
            return Err(Error::setting(format!(
                "a table is sent as JSON; for {kind}, write `body` as a string"
            )));
        }
        return pieces.push_json(body, parse).map(|()| pieces);
    };
    let template = parse(text)?;
    let Template(parts) = &template;
    let is_text = |part: &Part| match part {
        Part::Text(_) => false,
        Part::Argument(index) => names[*index] == "value",
        Part::Variable(_) => true,
    };
    if kind.contains("json") {
        pieces.push_json_text(&template);
    } else if kind.contains("x-www-form-urlencoded") {
        parts.iter().for_each(|part| pieces.push(part, Encoding::Url));
    } else if parts.len() == 1 || !parts.iter().any(is_text) {
        parts.iter().for_each(|part| pieces.push(part, Encoding::Plain));
    } else {
        return Err(Error::setting(format!(
            "`${{value}}` and variables cannot be encoded for {kind}; make one the whole body, or set the Content-Type of JSON or of a form"
        )));
    }
    Ok(pieces)
}
