//! Makes a case of each finding of a store.

use super::case::{Case, Variant};
use std::path::Path;

use report::shell::unquote;
use run::ready_stores::Entry;
use run::ready_stores::findings::{Findings, ListedFinding};
use run::request::Request;

pub(crate) fn of_store(store: &Entry) -> Vec<Case> {
    read(store.findings, &format!("{}/", store.name), &|_| vec!["--store".into(), store.name.into()])
}

/// `root` has a folder for each release. Without `all_releases`, a case has only the first affected one.
pub(crate) fn of_etcd(root: &Path, all_releases: bool) -> Vec<Case> {
    let mut cases = read(run::ready_stores::ETCD_FINDINGS, "#", &|release| {
        vec!["--store".into(), "etcd".into(), "--etcd-bin".into(), root.join(release).display().to_string()]
    });
    if !all_releases {
        cases.iter_mut().for_each(|case| case.affected.truncate(1));
    }
    cases
}

/// `select` gives the arguments that choose the store in a release.
fn read(text: &str, name_prefix: &str, select: &dyn Fn(&str) -> Vec<String>) -> Vec<Case> {
    let Findings { finding, rare } = Findings::parse(text);
    let case = |finding: ListedFinding| {
        let variant = |release: String, change: String| Variant {
            // Of two equal flags, the later one takes precedence.
            request: Request::of_command(
                &[vec!["run".into()], select(&release), unquote(&finding.run), unquote(&change)].concat(),
            )
            .expect("a test reads all findings"),
            release,
            change,
        };
        let releases = finding.releases.clone().unwrap_or_else(|| vec![String::new()]);
        Case {
            name: format!("{name_prefix}{}", finding.name),
            affected: releases.into_iter().map(|release| variant(release, String::new())).collect(),
            control: variant(finding.control_release.clone(), finding.control.clone()),
            rare: rare.iter().map(|rare| rare.name.clone()).collect(),
            finding,
        }
    };
    finding.into_iter().map(case).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use run::ready_stores::STORES;
    use run::ready_stores::findings::Kind;

    #[test]
    fn every_control_differs_from_the_affected_releases() {
        for case in of_etcd(Path::new("."), true) {
            assert!(
                case.affected.iter().all(|variant| variant.request != case.control.request),
                "{}",
                case.name
            );
        }
    }

    #[test]
    fn findings_of_etcd_name_existing_anomalies() {
        use checker::AnomalyKind::*;
        let kinds = [
            Divergence,
            FailedOpObserved,
            LeaseExpiredEarly,
            LeaseOutlived,
            LostRevision,
            StaleRead,
            WatchBookmarkBroken,
            WatchDuplicate,
            WatchGap,
            WatchMissed,
            WatchNotAskedFor,
            WatchNotOrdered,
        ];
        let of_runs = ["crash", "permissions-differ"].map(String::from);
        let known: Vec<String> = kinds.iter().map(ToString::to_string).chain(of_runs).collect();
        for kind in of_etcd(Path::new("."), false).iter().flat_map(|case| &case.finding.shown_by) {
            assert!(known.contains(kind), "{kind}");
        }
    }

    #[test]
    fn findings_of_ready_stores_are_complete() {
        for store in STORES {
            let mut file = store.system_file();
            for case in of_store(store) {
                let has_script =
                    store.files.iter().any(|(name, _)| Some(*name) == case.finding.script.as_deref());
                assert!(
                    has_script || case.has_control() && case.finding.kind != Kind::New,
                    "{} is not confirmed",
                    case.name
                );
                assert!(
                    !case.finding.shown_by.is_empty() && case.finding.source.starts_with("https://"),
                    "{}",
                    case.name
                );
                assert!(!case.finding.what.is_empty(), "{}", case.name);
                for (name, value) in &case.control.request.store.env {
                    assert_eq!(file.set(name, value), Ok(()), "{}", case.name);
                }
            }
        }
    }
}
