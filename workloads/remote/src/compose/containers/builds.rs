//! Gives the images that a run builds names of its own. So they hold the current sources, are removed with the project, and
//! replace no image of the user.

use super::config::{Config, count};
use super::mapping::remove;
use serde_json::Value;

/// Renames the built images in all services that use them, and returns the services that build one.
pub(super) fn rename(config: &mut Config, project: &str) -> Vec<String> {
    let mut builders = Vec::new();
    let mut renamed: Vec<(String, String)> = Vec::new();
    for (name, service) in config.merged["services"].as_object_mut().into_iter().flatten() {
        // With `always`, compose would move a tag of the user to a newer image.
        if service["pull_policy"] != "never" {
            remove(service, &["pull_policy"]);
        }
        let Some(build) = service.get_mut("build") else { continue };
        remove(build, &["cache_to", "tags"]);
        let own = format!("{project}-image-{}", builders.len() + 1);
        let mut old = vec![format!("{}-{name}", config.name), format!("{}_{name}", config.name)];
        if let Some(image) = service["image"].as_str() {
            old = vec![without_default_tag(image).to_owned()];
        }
        // Of several services that build one name, one is enough.
        if renamed.iter().all(|(other, _)| *other != old[0]) {
            service["image"] = own.as_str().into();
            renamed.extend(old.into_iter().map(|old| (old, own.clone())));
            builders.push(name.clone());
        }
    }
    for (_, service) in config.merged["services"].as_object_mut().into_iter().flatten() {
        let image = service["image"].as_str().map(without_default_tag);
        if let Some((_, own)) = renamed.iter().find(|(old, _)| Some(old.as_str()) == image) {
            service["image"] = own.as_str().into();
        }
    }
    builders
}

/// Removes the instructions to build, so that compose runs the images as they are. Returns each service that runs, with its image.
pub(super) fn finish(config: &mut Config) -> Vec<(String, String)> {
    let services = config.merged["services"].as_object_mut().into_iter().flatten();
    services.for_each(|(_, service)| remove(service, &["build"]));
    let image =
        |(name, service): (&String, &Value)| Some((name.clone(), service["image"].as_str()?.to_owned()));
    config.services().filter(|(_, service)| count(service) > 0).filter_map(image).collect()
}

/// `db:latest` and `db` name the same image.
fn without_default_tag(image: &str) -> &str {
    image.strip_suffix(":latest").unwrap_or(image)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn no_name_of_the_user_is_built_or_pulled_again() {
        let mut config = Config::of(
            "services: {a: {build: {context: ., tags: [t]}, image: x}, b: {image: 'x:latest'}, \
             c: {image: z, pull_policy: always}, d: {build: {}}, e: {image: shop-d}}",
        );
        assert_eq!(rename(&mut config, "run"), ["a", "d"]);
        assert_eq!(config.service("a")["build"], json!({ "context": "." }));
        assert_eq!(config.service("c"), &json!({ "image": "z" }));
        let images: Vec<String> = finish(&mut config).into_iter().map(|(_, image)| image).collect();
        assert_eq!(images, ["run-image-1", "run-image-1", "z", "run-image-2", "run-image-2"]);
    }
}
