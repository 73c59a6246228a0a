//! Reads connectors from Strimzi's `KafkaConnector` resources.

use tribunal_connect::Error;
use tribunal_engine::config::Properties;
use tribunal_settings::yaml::{self, Node};

/// The settings of each connector in a text, or `None` if it is not a Kubernetes resource. Other resources are passed over.
pub(super) fn read(text: &str) -> Option<Result<Vec<Properties>, Error>> {
    text.lines().find(|line| line.starts_with("apiVersion:"))?;
    Some(connectors(text).map_err(|problem| Error::Config(vec![problem])))
}

fn connectors(text: &str) -> Result<Vec<Properties>, String> {
    let file = yaml::parse(text).map_err(|problem| format!("line {}: {}", problem.line, problem.message))?;
    // `kubectl get -o yaml` writes a list.
    let resources = file
        .documents
        .iter()
        .flat_map(|document| document.get("items").map_or(std::slice::from_ref(document), Node::items));
    let found: Vec<Properties> = resources
        .filter(|resource| resource.text_at("kind") == Some("KafkaConnector"))
        .map(settings)
        .collect::<Result<_, _>>()?;
    if found.is_empty() { Err("it has no resource of the kind KafkaConnector".to_owned()) } else { Ok(found) }
}

fn settings(resource: &Node) -> Result<Properties, String> {
    let is_paused = resource.text_at("spec/pause") == Some("true");
    if is_paused || resource.text_at("spec/state").is_some_and(|state| state != "running") {
        return Err(format!(
            "line {}: the connector is paused or stopped; to run it, remove `state` or `pause`",
            resource.line
        ));
    }
    let mut settings = Properties::new();
    for (name, value) in resource.get("spec/config").map_or(&[][..], Node::pairs) {
        if !value.pairs().is_empty() || !value.items().is_empty() {
            return Err(format!(
                "line {}: the value of a setting must be a string, a number or a boolean",
                value.line
            ));
        }
        settings.extend(value.text().map(|text| (name.clone(), text.to_owned())));
    }
    for (path, name) in
        [("metadata/name", "name"), ("spec/class", "connector.class"), ("spec/tasksMax", "tasks.max")]
    {
        settings.extend(resource.text_at(path).map(|text| (name.to_owned(), text.to_owned())));
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use super::read;

    const RESOURCE: &str = "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaConnector\nmetadata:\n  name: shop\nspec:\n  \
        class: FileStreamSource\n  tasksMax: 2\n  config:\n    batch.size: 10\n";

    #[test]
    fn each_connector_of_a_file_is_read() {
        let text = format!(
            "apiVersion: v1\nkind: Secret\n---\n{RESOURCE}---\n{}",
            RESOURCE.replace("shop", "other")
        );
        let connectors = read(&text).unwrap().unwrap();
        let first: Vec<String> =
            connectors[0].iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(first, ["batch.size=10", "connector.class=FileStreamSource", "name=shop", "tasks.max=2"]);
        assert_eq!((connectors.len(), &*connectors[1]["name"]), (2, "other"));
        assert!(read("name=shop").is_none());
    }

    #[test]
    fn what_cannot_run_says_why() {
        for (text, expected) in [
            (format!("{RESOURCE}  state: stopped\n"), "paused or stopped"),
            (format!("{RESOURCE}    topic: [a]\n"), "line 10"),
            (RESOURCE.replace("KafkaConnector", "KafkaConnect"), "no resource of the kind"),
        ] {
            let said = read(&text).unwrap().unwrap_err().to_string();
            assert!(said.contains(expected), "{said}");
        }
    }
}
