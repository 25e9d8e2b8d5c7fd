//! `--url`: one HTTP request as the load. It becomes a system file with the driver `http`, and the endpoint of a running service.

use super::args::BenchArgs;
use percent_encoding::percent_decode_str;
use run::failure::Failure;
use std::collections::BTreeMap;
use std::fs;

/// A larger body would take most of the load's time to copy.
const BODY_MIB_MAX: u64 = 16;

#[derive(Clone, Debug, Default, PartialEq, clap::Args)]
pub(crate) struct UrlArgs {
    /// Benchmark an HTTP service with this request. The path, the headers and the body may have the placeholders ${key}, ${value} and
    /// ${unique}.
    #[arg(long, value_name = "URL", conflicts_with_all = OF_STORES)]
    pub(crate) url: Option<String>,
    /// Method of the --url [default: GET, or POST with a --body].
    #[arg(long, value_name = "METHOD", requires = "url", conflicts_with_all = OF_STORES)]
    method: Option<String>,
    /// Header of the --url. The flag may be repeated.
    #[arg(long, value_name = "NAME: VALUE", requires = "url", conflicts_with_all = OF_STORES)]
    header: Vec<String>,
    /// Body of the --url. One that begins with { or [ is sent as JSON.
    #[arg(long, value_name = "TEXT|@FILE", requires = "url", conflicts_with_all = OF_STORES, allow_hyphen_values = true)]
    body: Option<String>,
}

/// The flags that name a store, or its load.
const OF_STORES: [&str; 11] = [
    "subject",
    "endpoints",
    "etcd_bin",
    "nodes",
    "cluster",
    "faults",
    "workload",
    "mix",
    "preload",
    "check",
    "suite",
];

#[derive(Debug, PartialEq)]
struct Url {
    is_encrypted: bool,
    /// `NAME:PASSWORD`.
    login: Option<String>,
    /// `HOST:PORT`.
    address: String,
    /// With the query.
    path: String,
}

impl Url {
    fn parse(text: &str) -> Option<Url> {
        let (scheme, rest) = text.split_once("://")?;
        let is_encrypted = scheme.eq_ignore_ascii_case("https");
        let rest = rest.split('#').next()?;
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (login, address) =
            authority.rsplit_once('@').map_or((None, authority), |(login, address)| (Some(login), address));
        let (host, port) = match address.rsplit_once(':') {
            Some((host, port)) if !port.ends_with(']') => (host, port.parse::<u16>().ok()?),
            Some(_) | None => (address, if is_encrypted { 443 } else { 80 }),
        };
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || ".-_:[]".contains(letter);
        let is_http = is_encrypted || scheme.eq_ignore_ascii_case("http");
        (is_http && !host.is_empty() && host.chars().all(is_plain)).then(|| Url {
            is_encrypted,
            login: login.map(|login| percent_decode_str(login).decode_utf8_lossy().into_owned()),
            address: format!("{host}:{port}"),
            path: if path.starts_with('/') { path.to_owned() } else { format!("/{path}") },
        })
    }
}

/// TOML has the escapes of JSON, and also forbids DEL.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\x7f', "\\u007f")
}

impl UrlArgs {
    /// The request has the name of its method.
    fn system_file(&self, url: &Url) -> Result<String, Failure> {
        let method = self
            .method
            .as_deref()
            .unwrap_or(if self.body.is_some() { "POST" } else { "GET" })
            .to_ascii_uppercase();
        if method.is_empty() || !method.chars().all(|letter| letter.is_ascii_alphabetic() || letter == '-') {
            return Err(Failure::Usage("--method: write one word, such as GET or PUT".to_owned()));
        }
        let mut headers: BTreeMap<String, (&str, String)> = BTreeMap::new();
        for header in &self.header {
            let (name, value) = header
                .split_once(':')
                .ok_or_else(|| Failure::Usage("--header: write 'NAME: VALUE'".to_owned()))?;
            let (_, values) = headers.entry(name.to_ascii_lowercase()).or_insert((name, String::new()));
            // Sources: RFC 9110, section 5.3, and RFC 6265, section 5.4.
            let separator = if name.eq_ignore_ascii_case("cookie") { "; " } else { ", " };
            values.extend([if values.is_empty() { "" } else { separator }, value.trim()]);
        }
        let mut lines = vec![
            "nodes = 1\nport = 1\nstart = 'false'\ndriver = 'http'".to_owned(),
            if url.is_encrypted { "environment.TLS = 'yes'" } else { "" }.to_owned(),
            format!("[requests.{method}]\nmethod = '{method}'\npath = {}", quoted(&url.path)),
        ];
        lines.extend(self.body()?.map(|body| format!("body = {}", quoted(&body))));
        lines.extend(
            headers.values().map(|(name, value)| format!("headers.{} = {}", quoted(name), quoted(value))),
        );
        Ok(lines.join("\n"))
    }

    fn body(&self) -> Result<Option<String>, Failure> {
        let Some(file) = self.body.as_deref().and_then(|body| body.strip_prefix('@')) else {
            return Ok(self.body.clone());
        };
        let usage = |why: &dyn std::fmt::Display| {
            Failure::Usage(format!("--body @{file}: {why}; name a text file of up to {BODY_MIB_MAX} MiB"))
        };
        let found = fs::metadata(file).map_err(|error| usage(&error))?;
        if !found.is_file() || found.len() > BODY_MIB_MAX << 20 {
            return Err(usage(&"it is too large, or no regular file"));
        }
        fs::read_to_string(file).map(Some).map_err(|error| usage(&error))
    }

    /// Names the flag that the user has typed.
    pub(crate) fn blame(&self, failure: Failure) -> Failure {
        if self.url.is_some() { failure.map(|text| text.replace("--endpoints:", "--url:")) } else { failure }
    }

    /// Replaces the settings that `--url` stands for.
    pub(super) fn amend(&self, config: &mut BTreeMap<String, String>) {
        let Some(url) = &self.url else { return };
        config.retain(|name, _| {
            !["endpoints", "nodes", "cluster", "workload", "mix", "preload"].contains(&&**name)
        });
        let given = [("url", Some(url)), ("method", self.method.as_ref()), ("body", self.body.as_ref())];
        config.extend(given.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.clone()))));
        config.extend(
            (1..).zip(&self.header).map(|(number, header)| (format!("header {number}"), header.clone())),
        );
        if Url::parse(url).is_some_and(|url| url.login.is_some()) {
            config.remove("user");
        }
    }
}

impl BenchArgs {
    /// The same arguments for another URL. The login in the first URL stays with that one.
    pub(super) fn with_other_url(&self, url: &str) -> Result<BenchArgs, Failure> {
        let mut args = self.clone();
        let first = args.http.url.replace(url.to_owned());
        if first.as_deref().and_then(Url::parse).is_some_and(|first| first.login.is_some()) {
            args.access.user = None;
        }
        args.with_url_as_store().map_err(|failure| failure.map(|text| text.replace("--url:", "--vs url:")))
    }

    pub(crate) fn with_url_as_store(&self) -> Result<BenchArgs, Failure> {
        let mut args = self.clone();
        let Some(text) = &self.http.url else { return Ok(args) };
        // A URL may hold a password, so the errors do not quote it.
        let usage = |why: &str| Failure::Usage(format!("--url: {why}"));
        let url = Url::parse(text).ok_or_else(|| {
            usage("write http://HOST:PORT/PATH or https://HOST:PORT/PATH, without a placeholder in the host")
        })?;
        if !url.is_encrypted && self.access.security() != load::Security::default() {
            return Err(usage("--cacert, --cert and --insecure-skip-tls-verify need TLS; write https://"));
        }
        if url.login.is_some() && self.access.user.is_some() {
            return Err(usage("it has a login, and so has --user; leave one out"));
        }
        args.store.system_text = Some(self.http.system_file(&url)?);
        args.access.user = url.login.or(args.access.user);
        args.run.running.endpoints = vec![url.address];
        Ok(args)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_is_split_into_login_address_and_path() {
        for (text, expected) in [
            ("http://h.invalid", Some((None, "h.invalid:80", "/"))),
            ("HTTPS://[::1]?a=${key}#top", Some((None, "[::1]:443", "/?a=${key}"))),
            ("http://u:p%40@[::1]:81/a@b:c", Some((Some("u:p@"), "[::1]:81", "/a@b:c"))),
            ("h.invalid/a", None),
            ("ftp://h.invalid/", None),
            ("http://${key}.invalid/", None),
            ("http://h.invalid:65536/", None),
        ] {
            let url = Url::parse(text);
            let parts = url.as_ref().map(|url| (url.login.as_deref(), &*url.address, &*url.path));
            assert_eq!(parts, expected, "{text}");
        }
    }

    #[test]
    fn flags_become_a_system_file_whatever_their_text() {
        let header = ["Cookie: a=1", "cookie: b='\"2"].map(str::to_owned).into();
        let args = UrlArgs { header, body: Some("'''\n\x7f\\".to_owned()), ..UrlArgs::default() };
        let text = args
            .system_file(&Url::parse("http://h.invalid/\"").unwrap())
            .unwrap_or_else(|_| panic!("a file"));
        assert!(text.contains(r#"headers."Cookie" = "a=1; b='\"2""#), "{text}");
        assert_eq!(external::SystemFile::of_text(&text).unwrap().bench_requests(), ["POST"]);
    }
}
