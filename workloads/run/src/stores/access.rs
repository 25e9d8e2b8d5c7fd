//! Reaches a running store with the certificates and the user of a request.

use crate::failure::Failure;
use crate::request;
use crate::stores::Member;
use crate::stores::bench::access;
use cluster::task::WaitFor;
use etcd::driver::{Access, Client, DriverError, Token};
use load::{Endpoint, Security};
use std::time::Duration;

/// Environment variable with the password of --user. On the command line, other users of the machine could see it.
const PASSWORD: &str = "ASSAY_PASSWORD";
/// Timeout of the first request to an endpoint.
const FIRST_LIMIT: Duration = Duration::from_secs(5);
/// Time between logins during a run. etcd's tokens last for five minutes by default.
const LOGIN_EVERY: Duration = Duration::from_secs(60);

impl request::Access {
    pub fn security(&self) -> Security {
        Security {
            ca: self.cacert.clone(),
            identity: self.cert.clone().zip(self.key.clone()),
            accept_any_certificate: self.insecure_skip_tls_verify,
        }
    }

    /// The same settings as variables of a driver.
    pub(crate) fn tls_variables(&self) -> Result<Vec<(&'static str, String)>, Failure> {
        let mut variables = Vec::new();
        for (name, file) in [("TLS_CA", &self.cacert), ("TLS_CERT", &self.cert), ("TLS_KEY", &self.key)] {
            if let Some(file) = file {
                variables.push((name, std::path::absolute(file)?.display().to_string()));
            }
        }
        if self.insecure_skip_tls_verify {
            variables.push(("TLS", "unverified".to_owned()));
        }
        Ok(variables)
    }

    /// User name and password for requests.
    pub fn credentials(&self) -> Result<Option<(String, String)>, Failure> {
        let Some(user) = &self.user else { return Ok(None) };
        if let Some((name, password)) = user.split_once(':') {
            return Ok(Some((name.to_owned(), password.to_owned())));
        }
        match std::env::var(PASSWORD) {
            Ok(password) => Ok(Some((user.clone(), password))),
            Err(_) => Err(Failure::Usage(format!(
                "--user {user}: write --user {user}:PASSWORD, or put the password into {PASSWORD}"
            ))),
        }
    }

    /// The members at these endpoints, with a login if needed. Fails if the TLS or user flags are wrong.
    pub fn members(&self, urls: &[String]) -> Result<Vec<Member>, Failure> {
        let usage = |error: String| Failure::Usage(format!("--endpoints: {error}"));
        let credentials = self.credentials()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        if credentials.is_none() && !urls.iter().any(|url| url.starts_with("https://")) {
            let members = Member::at(urls).map_err(usage)?;
            for member in &members {
                runtime.wait_for(greet(&member.url, &member.access)).map_err(usage)?;
            }
            return Ok(members);
        }
        let mut reached = Vec::new();
        for url in urls {
            let mut endpoint = Endpoint::secure(url, &self.security()).map_err(usage)?;
            runtime.wait_for(greet(url, &access(&endpoint)?)).map_err(usage)?;
            if let Some((name, password)) = &credentials {
                let logged_in = runtime.wait_for(endpoint.log_in(name, password));
                logged_in.map_err(|error| Failure::Usage(format!("--user: {error}")))?;
            }
            let access = access(&endpoint)?;
            if let (Some(credentials), Some(token)) = (credentials.clone(), access.token()) {
                stay_logged_in(endpoint, credentials, token);
            }
            reached.push((url.clone(), access));
        }
        Member::with_access(reached).map_err(usage)
    }
}

/// Sends a first request. Any response counts as success, even an error, and so does a store that is down, because the
/// flags are not the cause.
///
/// # Errors
/// A text for the user, if client and server do not agree on TLS.
pub async fn greet(url: &str, access: &Access) -> Result<(), String> {
    let mut client = Client::with_access(url, FIRST_LIMIT, access.clone())?;
    let error = match client.status().await {
        Ok(_) => return Ok(()),
        Err(error) => error,
    };
    match &error {
        DriverError::Handshake { text } => Err(format!(
            "{url}: no TLS connection: {text}; see --cacert, --cert and --key, or write http:// for a store without TLS"
        )),
        // The server closed the connection after the handshake, or instead of speaking HTTP/2.
        DriverError::Lost { text } | DriverError::NotSent { text } if access.is_encrypted() => Err(format!(
            "{url}: the server ended the TLS connection: {text}; if it asks for a certificate, name one with --cert and --key"
        )),
        DriverError::Lost { text } | DriverError::NotSent { text } => Err(format!(
            "{url}: the server does not answer HTTP/2 requests: {text}; if it uses TLS, write https:// and --cacert FILE"
        )),
        _ => Ok(()),
    }
}

/// Renews the token until the program ends. A failed login is retried at the next interval.
fn stay_logged_in(mut endpoint: Endpoint, (name, password): (String, String), token: Token) {
    std::thread::spawn(move || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
        loop {
            std::thread::sleep(LOGIN_EVERY);
            if runtime.wait_for(endpoint.log_in(&name, &password)).is_ok()
                && let Some(fresh) = &endpoint.peer.token
            {
                let _ = token.renew(fresh);
            }
        }
    });
}
