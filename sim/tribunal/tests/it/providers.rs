//! Config providers give the password to every program that logs in to a cluster.

use std::fs;
use std::path::Path;
use std::process::Command;

use tribunal::client::{Kafka, NewTopic, block_on};

use crate::command::folder;
use crate::serve::Served;

const PROVIDERS: &str = "config.providers=env,file\n\
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
    config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n";

/// The exit code and the output of a command that has the password in its environment.
fn run(folder: &Path, command: &str, password: &str) -> (Option<i32>, String) {
    let mut tribunal = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    tribunal.args(command.split(' ')).current_dir(folder).env("KAFKA_PASSWORD", password);
    let output = tribunal.output().expect("the binary runs");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(!said.contains(password), "{command} shows the password");
    (output.status.code(), said)
}

#[test]
fn a_password_comes_from_a_provider_and_a_placeholder_is_never_sent() {
    let folder = folder("providers");
    let write = |name: &str, text: &str| fs::write(folder.join(name), text).expect("written");
    let served =
        Served::start(&["--port", "0", "--brokers", "1", "--secure", folder.to_str().expect("UTF-8")]);
    let (bootstrap, of_admin) = (served.bootstrap[0].to_string(), folder.join("admin.conf"));
    let plain = fs::read_to_string(&of_admin).expect("the settings of admin");
    let password = plain.lines().find_map(|line| line.strip_prefix("sasl.password=")).expect("a password");
    let login = plain.replace(password, "${env:KAFKA_PASSWORD}");
    write("env.properties", &format!("{PROVIDERS}{login}"));
    write("bare.properties", &login);
    let from_file = plain.replace(password, &format!("${{file:{}:sasl.password}}", of_admin.display()));
    write("file.properties", &format!("{PROVIDERS}{from_file}"));

    block_on(async {
        let connect = || Kafka::connect(&bootstrap).expect("an address");
        let kafka = connect().secured_by(folder.join("file.properties")).expect("resolved");
        kafka
            .admin()
            .create_topic(NewTopic::new("orders", 1, 1))
            .await
            .into_result()
            .expect("admin has logged in");
        let refusals = [
            connect().secured_by(folder.join("bare.properties")),
            connect()
                .secured(&[("security.protocol", "SASL_SSL"), ("sasl.password", "${env:KAFKA_PASSWORD}")]),
        ];
        for said in refusals.map(|refused| refused.err().expect("refused").to_string()) {
            assert!(said.contains("`sasl.password`") && said.contains("placeholder"), "{said}");
        }
    });
    let (code, said) =
        run(&folder, &format!("bench --bootstrap {bootstrap} --client env.properties --dry-run"), password);
    assert!(code == Some(0) && !said.contains("config.providers"), "{said}");

    let worker = format!("{login}key.converter=StringConverter\nvalue.converter=StringConverter\n");
    write("worker.properties", &worker);
    write("mirror.properties", &format!("clusters=a,b\n{login}"));
    for command in [
        &format!("bench --bootstrap {bootstrap} --client bare.properties --dry-run"),
        &format!("new copy --bootstrap {bootstrap} --client bare.properties"),
        "connect worker.properties worker.properties",
        "mirror mirror.properties",
    ] {
        let (code, said) = run(&folder, command, password);
        let cause = "`sasl.password` cannot be resolved: it has a placeholder without a config provider";
        assert!(code == Some(2) && said.contains(cause), "{command}: {said}");
    }
}
