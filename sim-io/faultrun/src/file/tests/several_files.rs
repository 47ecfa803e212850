//! Merging, `extends` and `include`.

use super::*;

const BASE: &str = "
services:
  a:
    command: sh base
    hostname: base
    environment: {A: base, B: base, C: base}
    volumes: [one:/one, ./base:/two]
    depends_on: {b: {condition: service_completed_successfully}}
    networks: {back: {aliases: [x]}}
  b: {command: sh}
  c: {command: sh}
x-faultrun: {client: [sh, base], faults: [kill], environment: [A=base]}
";

fn merged(later: &str) -> std::result::Result<Cluster, String> {
    Folder::new(&[("base.yaml", BASE), ("sub/later.yaml", later), ("later", "")])
        .read(&["base.yaml", "sub/later.yaml"])
}

#[test]
fn a_later_file_is_merged_by_the_rules_of_compose() {
    let later = "
services:
  d: {command: sh}
  a:
    command: [sh, later]
    hostname:
    environment: [B=later, C]
    volumes: [./later:/two]
    depends_on: [c]
    networks: {back: {aliases: [y]}}
x-faultrun: {client: [sh, later], faults: [none], environment: {B: later}}";
    let cluster = merged(later).unwrap();
    let a = &cluster.services[0];
    assert_eq!(
        (&a.command[1][..], a.hostname.as_deref(), &a.connections.memberships()[0].aliases[..]),
        ("later", Some("base"), &["x".into(), "y".into()][..])
    );
    assert_eq!(variables_of(a), ["A=base", "B=later"]);
    assert_eq!(a.depends_on, [(1, Condition::Completed), (2, Condition::Started)]);
    assert_eq!((a.volumes.len(), &a.volumes[1].contents), (2, &Contents::Real(cluster.folder.join("later"))));
    assert_eq!(
        (&cluster.test.load.programs()[0].command[1..], cluster.test.environment.len()),
        (&["later".into()][..], 3)
    );
    assert!(cluster.test.faults.is_empty() && cluster.services[3].name == "d");

    let documents = super::cluster(&format!("{BASE}---{later}\n---\n")).unwrap();
    assert_eq!(variables_of(&documents.services[0]), variables_of(a));
}

#[test]
fn an_alias_can_name_an_anchor_of_an_earlier_document() {
    let later = "---\nservices:\n  a: {command: [\n*word, >out]}\n";
    let cluster = super::cluster(&format!("x-word: &word echo\n{BASE}{later}")).unwrap();
    assert_eq!(cluster.services[0].command, ["echo", ">out"]);
}

#[test]
fn tags_remove_and_replace() {
    let later = "services:
  c: !reset
  a: {environment: {A: !reset null}, volumes: !override [/three], depends_on: {b: !reset null}, hostname: !reset x}";
    let cluster = merged(later).unwrap();
    let a = &cluster.services[0];
    assert_eq!(variables_of(a), ["B=base", "C=base"]);
    assert_eq!((cluster.services.len(), a.volumes.len(), a.depends_on.len(), &a.hostname), (2, 1, 0, &None));

    let extending =
        "services: {e: {command: sh, environment: [D=e]}, a: {extends: e, environment: {A: !reset null}}}";
    assert_eq!(variables_of(&merged(extending).unwrap().services[0]), ["B=base", "C=base", "D=e"]);
}

#[test]
fn mistakes_and_notes_name_their_own_file() {
    let error = merged("services:\n  a:\n    restart: allways").unwrap_err();
    assert!(error.starts_with("sub/later.yaml:3: invalid value of `restart`"), "{error}");
    assert_noted(&merged("services:\n  a:\n    command: sh {hots}").unwrap(), "sub/later.yaml:3: `{hots}`");
}

#[test]
fn extended_and_included_files_have_their_own_folders_and_are_inputs() {
    let main = format!(
        "include: [db/compose.yaml, {{path: [db/more.yaml], project_directory: lib, env_file: more.env}}]
services:
  a: {{extends: {{file: lib/base.yaml, service: middle}}, environment: {{B: a}}, hostname: !reset null}}
  b: {{extends: a, command: sh b}}
  db: {{hostname: main}}\n{CLIENT}"
    );
    let files = [
        ("cluster.yaml", &main[..]),
        (".env", "OUTER=outer"),
        (
            "lib/base.yaml",
            "services:\n  middle: {extends: root, environment: !override [A=$OUTER, B=middle]}\n  root: {command: sh, hostname: h, env_file: e, environment: [C=root]}",
        ),
        ("lib/e", "E=lib"),
        (
            "db/compose.yaml",
            "services: {db: {command: sh $OUTER $INNER, secrets: [s]}}\nsecrets: {s: {file: s}}\nx-faultrun: {client: a}",
        ),
        ("db/.env", "OUTER=inner\nINNER=inner"),
        ("db/s", ""),
        ("db/more.yaml", "services: {more: {command: sh $INNER, env_file: e}}"),
        ("more.env", "INNER=more"),
    ];
    let folder = Folder::new(&files);
    let cluster = folder.read(&["cluster.yaml"]).unwrap();
    let service = |name| cluster.services.iter().find(|service| service.name == name).expect(name);
    assert_eq!(["a", "b"].map(|name| variables_of(service(name))), [["A=outer", "B=a", "E=lib"]; 2]);
    assert_eq!(["a", "b", "db"].map(|name| service(name).hostname.as_deref()), [None, None, Some("main")]);
    assert_eq!(
        ["b", "db", "more"].map(|name| service(name).command.join(" ")),
        ["sh b", "sh outer inner", "sh more"]
    );
    assert_eq!(variables_of(service("more")), ["E=lib"]);
    assert_noted(&cluster, "db/compose.yaml:3: the `x-faultrun` of an included file has no effect");
    for (name, _) in files {
        assert!(cluster.inputs.contains(&folder.path.join(name)), "no {name} in {:?}", cluster.inputs);
    }
}
