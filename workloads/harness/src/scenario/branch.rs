//! The crash images that a scenario takes, and the steps that a run plays from each of them.

use super::fields::Mistake;
use super::nodes::Nodes;
use super::shrink::fields;
use super::step::Step;
use evidence::steps::Image;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The keys `image` and `branches` of a file.
#[derive(Clone, Debug, Default)]
pub struct Branching {
    /// The image from which the steps begin, with all servers killed.
    pub image: Option<PathBuf>,
    pub branches: Vec<Branch>,
}

#[derive(Clone, Debug)]
pub struct Branch {
    pub name: String,
    pub steps: Vec<Step>,
}

impl Branch {
    /// Reads a table with a list of steps for each name.
    pub fn parse_all(table: Value) -> Result<Vec<Branch>, Mistake> {
        let lists: BTreeMap<String, Vec<Value>> = serde_json::from_value(table).map_err(|_| {
            Mistake(r#"`branches`: write lists of steps, such as { again = [{ start = "all" }] }"#.to_owned())
        })?;
        let branch = |(name, steps): (String, Vec<Value>)| {
            let steps: Result<_, _> = steps.into_iter().map(Step::parse).collect();
            let steps = steps.map_err(|why| Mistake(format!("the branch `{name}`: {why}")))?;
            Ok(Branch { name, steps })
        };
        lists.into_iter().map(branch).collect()
    }

    /// The steps with the names of nodes in place of the roles of an image.
    pub fn steps_from(&self, image: &Image) -> Vec<Step> {
        let mut steps = self.steps.clone();
        for Nodes(words) in steps.iter_mut().flat_map(fields) {
            let names = |word: &String| {
                let (sign, role) = word.split_at(usize::from(word.starts_with('!')));
                let nodes = image.roles.get(role).cloned().unwrap_or_else(|| vec![role.to_owned()]);
                nodes.into_iter().map(|node| format!("{sign}{node}")).collect::<Vec<_>>()
            };
            *words = words.iter().flat_map(names).collect();
        }
        steps
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn roles_become_the_nodes_of_the_image() {
        let steps = json!({"again": [{"start": ["!behind"]}, {"request": "write", "to": ["any", "a"]}]});
        let roles = [("a", vec!["n2"]), ("behind", vec!["n1", "n5"])];
        let roles =
            roles.map(|(role, nodes)| (role.to_owned(), nodes.into_iter().map(String::from).collect()));
        let image = Image { folder: PathBuf::new(), call: None, label: String::new(), roles: roles.into() };
        let steps = Branch::parse_all(steps).unwrap()[0].steps_from(&image);
        assert_eq!(steps[0].to_string(), r#"{ start = ["!n1", "!n5"] }"#);
        assert_eq!(steps[1].to_string(), r#"{ request = "write", to = ["any", "n2"] }"#);
        let Mistake(why) = Branch::parse_all(json!({"again": [{"strat": "a"}]})).unwrap_err();
        assert!(why.starts_with("the branch `again`: unknown step `strat`"), "{why}");
    }
}
