//! Texts with placeholders such as `${key}`.

use crate::error::Error;
use crate::settings::Settings;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// The user's own text, with `${NAMESPACE}` filled in.
    Text(String),
    /// The index of an argument, which the driver must bind or encode.
    Argument(usize),
    /// The value of a variable, which the driver must bind or encode.
    Variable(String),
}

/// Never has two `Text`s in a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template(pub Vec<Part>);

impl Template {
    /// `names` are those of the arguments, in their order. `$${` stands for the text `${`.
    ///
    /// # Errors
    /// If a placeholder is neither an argument nor a variable.
    pub fn parse(text: &str, names: &[&str], settings: &Settings) -> Result<Template, Error> {
        let mut template = Template(Vec::new());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("${") {
            if let Some(before) = before.strip_suffix('$') {
                template.push_text(&format!("{before}${{"));
                rest = after;
                continue;
            }
            template.push_text(before);
            let (name, after) = after.split_once('}').ok_or_else(|| {
                Error::setting("a placeholder lacks its `}`; write `$${` for the text `${`")
            })?;
            if name == "NAMESPACE" {
                template.push_text(&settings.namespace);
            } else if let Some(index) = names.iter().position(|known| *known == name) {
                template.0.push(Part::Argument(index));
            } else if let Some(value) = settings.variables.get(name) {
                template.0.push(Part::Variable(value.clone()));
            } else {
                return Err(Error::setting(format!(
                    "there is no placeholder `${{{name}}}`; known are {}, NAMESPACE, and the variables of [environment]",
                    names.join(", ")
                )));
            }
            rest = after;
        }
        template.push_text(rest);
        Ok(template)
    }

    fn push_text(&mut self, text: &str) {
        match self.0.last_mut() {
            Some(Part::Text(last)) => last.push_str(text),
            _ if text.is_empty() => {}
            _ => self.0.push(Part::Text(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Vec<Part>, Error> {
        let variables = [("TOKEN".to_owned(), "a b".to_owned())].into();
        let settings = Settings { namespace: "ns".to_owned(), variables, ..Settings::default() };
        Template::parse(text, &["key", "value"], &settings).map(|template| template.0)
    }

    #[test]
    fn placeholders_become_parts() {
        let text = |text: &str| Part::Text(text.to_owned());
        assert_eq!(
            parse("${NAMESPACE}:{${value}}$1$${key}${TOKEN}").unwrap(),
            [text("ns:{"), Part::Argument(1), text("}$1${key}"), Part::Variable("a b".to_owned())]
        );
    }

    #[test]
    fn wrong_placeholder_is_named() {
        assert!(parse("${kye}").unwrap_err().text.contains("`${kye}`; known are key, value"));
        assert!(parse("${key").unwrap_err().text.contains("lacks its `}`"));
    }
}
