//! Keeps the requests of servers, scripts and adapters away from the machine's HTTP proxy.
//!
//! Most HTTP libraries obey `http_proxy`, and a user's `no_proxy` cannot name the addresses that a run chooses.

const PROXIES: [&str; 4] = ["http_proxy", "https_proxy", "all_proxy", "grpc_proxy"];

/// The variables that exempt these hosts; none if this process has no proxy.
pub fn bypass(hosts: &[String]) -> Vec<(String, String)> {
    exempt(hosts, |name| std::env::var(name).ok())
}

fn exempt(hosts: &[String], variable: impl Fn(&str) -> Option<String>) -> Vec<(String, String)> {
    let get = |name: &str| {
        [name, &name.to_uppercase()].into_iter().filter_map(&variable).find(|value| !value.is_empty())
    };
    let own = get("no_proxy");
    // Some libraries understand `*` only on its own.
    if PROXIES.into_iter().all(|name| get(name).is_none()) || own.as_deref() == Some("*") {
        return Vec::new();
    }
    let all = own.into_iter().chain(hosts.iter().cloned()).collect::<Vec<_>>().join(",");
    ["no_proxy", "NO_PROXY"].map(|name| (name.to_owned(), all.clone())).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_join_the_exceptions_of_a_proxy() {
        for (environment, expected) in [
            (&[("no_proxy", "a")][..], None),
            (&[("http_proxy", "p"), ("NO_PROXY", "*")], None),
            (&[("HTTPS_PROXY", "p")], Some("10.0.0.1")),
            (&[("http_proxy", "p"), ("no_proxy", "a,b")], Some("a,b,10.0.0.1")),
        ] {
            let variable = |name: &str| {
                environment.iter().find(|(key, _)| *key == name).map(|(_, value)| value.to_string())
            };
            let found = exempt(&["10.0.0.1".to_owned()], variable);
            assert_eq!(found.first().map(|(_, value)| value.as_str()), expected, "{environment:?}");
        }
    }
}
