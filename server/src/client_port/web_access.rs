//! Keeps web pages away from the store, unless `--cors` names them.
//!
//! A browser lets any page send a POST or open a WebSocket, and only hides the answer of the POST. So a request with a
//! foreign `Origin` is refused, not merely answered without CORS headers. A page can also point its own name at this
//! machine (DNS rebinding), and then sends that name as `Host`.

use http::header::{self, HeaderMap, HeaderValue};
use http::uri::Authority;
use http::{StatusCode, Uri};
use std::net::IpAddr;

/// How a request has reached the member. A request without one is not checked for its `Host`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// Unencrypted, to a loopback address.
    Loopback,
    /// Unencrypted, to another address or a Unix socket. Clients may know the member by any name there.
    Network,
    /// Encrypted, so the client has compared the name with the certificate.
    Tls,
}

/// The web origins and host names that a member answers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct WebAccess {
    /// `--cors`, in the form of [`parse_origin`].
    pub(crate) origins: Vec<String>,
    /// `--host-whitelist`, in the form of [`parse_host`].
    pub(crate) hosts: Vec<String>,
    /// The names of this machine and of the member's client URLs.
    pub(crate) own_names: Vec<String>,
}

const ANY: &str = "*";

/// Parses `*` or an origin into the form that browsers send: lower case, and without the scheme's default port.
pub(crate) fn parse_origin(text: &str) -> Result<String, String> {
    if text == ANY {
        return Ok(text.into());
    }
    let uri: Option<Uri> = text.to_ascii_lowercase().parse().ok();
    let origin = uri.filter(|uri| uri.path() == "/" && uri.query().is_none()).and_then(|uri| {
        let (scheme, host) = (uri.scheme_str()?, uri.host().filter(|host| !host.contains(ANY))?);
        Some(match (scheme, uri.port_u16()) {
            (_, None) | ("http", Some(80)) | ("https", Some(443)) => format!("{scheme}://{host}"),
            (_, Some(port)) => format!("{scheme}://{host}:{port}"),
        })
    });
    origin.ok_or_else(|| format!("{text:?} is no origin; write SCHEME://HOST, SCHEME://HOST:PORT or *"))
}

/// Parses `*` or a host into a lower-case name or address, without port, brackets or a final dot.
pub(crate) fn parse_host(text: &str) -> Result<String, String> {
    if text == ANY || text.parse::<IpAddr>().is_ok() {
        return Ok(text.to_ascii_lowercase());
    }
    match text.parse::<Authority>() {
        Ok(authority) if !text.contains(['*', '@']) => {
            Ok(authority.host().trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase())
        }
        _ => Err(format!("{text:?} is no host; write a name, an IP address or *")),
    }
}

fn has(list: &[String], item: &str) -> bool {
    list.iter().any(|listed| listed == item)
}

impl WebAccess {
    /// Checks a request. Returns the value of `Access-Control-Allow-Origin` for its response, if it gets one.
    ///
    /// # Errors
    /// The status and the text of the refusal.
    pub(super) fn check(
        &self,
        headers: &HeaderMap,
        route: Option<Route>,
        is_monitoring: bool,
    ) -> Result<Option<HeaderValue>, (StatusCode, String)> {
        let text = |name| headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()));
        let host = text(header::HOST).filter(|host| !host.is_empty());
        if let (Some(host), Some(route)) = (&host, route)
            && !self.answers_host(&parse_host(host).unwrap_or_default(), route, is_monitoring)
        {
            let why =
                format!("this member does not answer to the host {host:?}; add it to --host-whitelist\n");
            return Err((StatusCode::MISDIRECTED_REQUEST, why));
        }
        if has(&self.origins, ANY) {
            return Ok(Some(HeaderValue::from_static(ANY)));
        }
        let Some(origin) = text(header::ORIGIN) else { return Ok(None) };
        if parse_origin(&origin).is_ok_and(|origin| has(&self.origins, &origin)) {
            Ok(headers.get(header::ORIGIN).cloned())
        } else if host.is_some_and(|host| self.is_own_origin(&origin, &host, route)) {
            Ok(None)
        } else {
            let why =
                format!("this member does not answer pages of the origin {origin:?}; add it to --cors\n");
            Err((StatusCode::FORBIDDEN, why))
        }
    }

    fn answers_host(&self, name: &str, route: Route, is_monitoring: bool) -> bool {
        // As in etcd, the list does not restrict a metrics port, which probes call by its address.
        let is_restricted = !self.hosts.is_empty() && !is_monitoring;
        let is_listed = has(&self.hosts, ANY) || has(&self.hosts, name);
        match route {
            Route::Tls => true,
            Route::Loopback => is_listed || (!is_restricted && self.is_own_name(name)),
            Route::Network => is_listed || !is_restricted,
        }
    }

    /// Whether no foreign page can have this name. RFC 6761 reserves the names below `localhost`.
    fn is_own_name(&self, name: &str) -> bool {
        name.parse::<IpAddr>().is_ok()
            || name.rsplit('.').next() == Some("localhost")
            || has(&self.own_names, name)
    }

    /// Many WebSocket libraries send the server's own URL as their origin. A rebound page does the same, under its name.
    fn is_own_origin(&self, origin: &str, host: &str, route: Option<Route>) -> bool {
        let is_known = |name: String| self.is_own_name(&name) || has(&self.hosts, &name);
        origin.split_once("://").is_some_and(|(_, authority)| authority.eq_ignore_ascii_case(host))
            && (route == Some(Route::Tls) || parse_host(host).is_ok_and(is_known))
    }
}

/// Lets a page of the origin read the response. The values are etcd's.
pub(super) fn allow_origin(headers: &mut HeaderMap, origin: HeaderValue) {
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_HEADERS, "accept, content-type, authorization"),
        (header::ACCESS_CONTROL_ALLOW_METHODS, "POST, GET, OPTIONS, PUT, DELETE"),
        (header::VARY, "origin"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
}

#[cfg(test)]
mod tests {
    use super::Route::{Loopback, Network, Tls};
    use super::*;

    fn access(origins: &[&str], hosts: &[&str]) -> WebAccess {
        WebAccess {
            origins: origins.iter().map(|origin| parse_origin(origin).expect("an origin")).collect(),
            hosts: hosts.iter().map(|host| parse_host(host).expect("a host")).collect(),
            own_names: vec!["n1".into()],
        }
    }

    /// The status of a refusal, or the allowed origin.
    fn outcome(access: &WebAccess, route: Route, host: &'static str, origin: &'static str) -> String {
        let given =
            [(header::HOST, host), (header::ORIGIN, origin)].into_iter().filter(|(_, text)| !text.is_empty());
        let headers = given.map(|(name, text)| (name, HeaderValue::from_static(text))).collect();
        match access.check(&headers, Some(route), false) {
            Ok(allowed) => allowed.map_or("served".into(), |origin| origin.to_str().expect("a text").into()),
            Err((status, _)) => status.as_str().into(),
        }
    }

    #[test]
    fn defaults_refuse_pages_and_serve_programs() {
        for (route, host, origin, want) in [
            (Loopback, "127.0.0.1:1", "", "served"),
            (Loopback, "[::1]:1", "", "served"),
            (Loopback, "LocalHost.:1", "", "served"),
            (Loopback, "n1:1", "", "served"),
            (Loopback, "", "", "served"),
            (Loopback, "other.example:1", "", "421"),
            (Loopback, "localhost.other.example", "", "421"),
            (Loopback, "other.example@localhost", "", "421"),
            (Network, "etcd.default.svc:1", "", "served"),
            (Tls, "other.example", "", "served"),
            (Loopback, "localhost:1", "http://localhost:1", "served"),
            (Network, "n1:1", "http://n1:1", "served"),
            (Tls, "other.example", "https://other.example", "served"),
            (Loopback, "localhost:1", "http://localhost:2", "403"),
            (Loopback, "localhost:1", "null", "403"),
            (Tls, "n1:1", "https://other.example", "403"),
            (Network, "rebound.example:1", "http://rebound.example:1", "403"),
        ] {
            assert_eq!(outcome(&access(&[], &[]), route, host, origin), want, "{route:?} {host} {origin}");
        }
    }

    #[test]
    fn lists_name_the_exceptions() {
        let listed = access(&["https://App.example:443/"], &["store.example", "::1"]);
        for (route, host, origin, want) in [
            (Loopback, "store.example:1", "https://app.example", "https://app.example"),
            (Network, "store.example:1", "http://app.example", "403"),
            (Network, "store.example:1", "http://store.example:1", "served"),
            (Loopback, "[::1]:1", "", "served"),
            (Loopback, "localhost:1", "", "421"),
            (Network, "n1:1", "", "421"),
            (Tls, "n1:1", "", "served"),
        ] {
            assert_eq!(outcome(&listed, route, host, origin), want, "{route:?} {host} {origin}");
        }
        assert!(listed.answers_host("10.0.0.1", Network, true), "probes reach the metrics port");
        assert_eq!(outcome(&access(&["*"], &["*"]), Loopback, "other.example", "null"), "*");
    }

    #[test]
    fn patterns_and_paths_are_refused() {
        for origin in ["app.example", "https://*.example", "https://app.example/page", "null"] {
            assert!(parse_origin(origin).is_err(), "{origin}");
        }
        for host in ["*.example", "http://store.example", "a b"] {
            assert!(parse_host(host).is_err(), "{host}");
        }
    }
}
