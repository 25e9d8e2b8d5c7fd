//! Gives the images that a run builds the name of a project. So they hold the current sources, are removed with the project, and
//! replace no image of the user.

use super::config::{Config, count};
use super::mapping::remove;
use super::resolved;
use serde_json::Value;

/// Renames the built images in all services that use them, and returns the services that build one.
pub(super) fn rename(config: &mut Config, project: &str) -> Vec<String> {
    let recipe = recipe(config);
    let mut builders = Vec::new();
    let mut renamed: Vec<(String, String)> = Vec::new();
    for (name, service) in config.merged["services"].as_object_mut().into_iter().flatten() {
        let Some(build) = service.get_mut("build") else { continue };
        remove(build, &["cache_to", "tags"]);
        let own = format!("{project}-{recipe:x}-image-{}", builders.len() + 1);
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

/// A hash of all instructions to build. Runs that share a project may differ in them, through variables. One image may be the base of
/// another, so all get a new name then.
fn recipe(config: &Config) -> u64 {
    let builders = config.services().filter(|(_, service)| !service["build"].is_null());
    let recipes: Vec<_> =
        builders.map(|(name, service)| (name, &service["build"], &service["platform"])).collect();
    resolved::key(&recipes)
}

/// Removes the instructions to build or pull, so that compose runs the images as they are. Returns the services that run an image.
pub(super) fn finish(config: &mut Config) -> Vec<String> {
    for (_, service) in config.merged["services"].as_object_mut().into_iter().flatten() {
        remove(service, &["build"]);
        // With `always`, compose would move a tag of the user to a newer image.
        if service["pull_policy"] != "never" {
            remove(service, &["pull_policy"]);
        }
    }
    let runs_image = |service: &Value| count(service) > 0 && service["image"].is_string();
    config.services().filter(|(_, service)| runs_image(service)).map(|(name, _)| name.clone()).collect()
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
        let [first, second] = [1, 2].map(|number| format!("run-{:x}-image-{number}", recipe(&config)));
        assert_eq!(rename(&mut config, "run"), ["a", "d"]);
        assert_eq!(config.service("a")["build"], json!({ "context": "." }));
        assert_eq!(finish(&mut config), ["a", "b", "c", "d", "e"]);
        assert_eq!(config.service("c"), &json!({ "image": "z" }));
        let images: Vec<&Value> = config.services().map(|(_, service)| &service["image"]).collect();
        assert_eq!(images, [&first, &first, "z", &second, &second]);
    }

    #[test]
    fn only_the_instructions_to_build_change_the_name() {
        let recipe = |version: u32, sync: &str| {
            let service = format!("{{build: {{args: {{V: {version}}}}}, command: {sync}}}");
            recipe(&Config::of(&format!("services: {{a: {service}}}")))
        };
        assert_eq!(recipe(1, "always"), recipe(1, "never"));
        assert_ne!(recipe(1, "always"), recipe(2, "always"));
    }
}
