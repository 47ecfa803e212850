//! Services with images.

use serde_json::{Value as Json, json};
use sim_images::{Cache, Image, TreeBuilder};

use super::*;

impl Folder {
    /// An image without files.
    pub(super) fn add_image(&self, name: &str, config: &Json) -> Image {
        let cache = Cache::open(&self.cache).unwrap();
        cache.add_test_image(name, &TreeBuilder::new(&cache).finish().unwrap(), config).unwrap()
    }

    /// The one service of a file, which has the image `i` and `keys`.
    fn service(&self, keys: &str) -> Service {
        self.write("cluster.yaml", format!("services: {{a: {{image: i, {keys}}}}}\n{CLIENT}").as_bytes());
        self.read(&["cluster.yaml"]).expect(keys).services.remove(0)
    }
}

#[test]
fn keys_replace_the_values_of_the_image() {
    let folder = Folder::new(&[("cluster.yaml", "")]);
    folder.add_image("i", &json!({"Entrypoint": ["entry"], "Cmd": ["cmd", "{host}"], "WorkingDir": "/app"}));
    for (keys, of_image, own) in [
        ("", "entry cmd {host}", ""),
        ("command: '-x {host}'", "entry", "-x {host}"),
        ("command: []", "entry cmd {host}", ""),
        ("entrypoint: other", "", "other"),
        ("entrypoint: [], command: own", "", "own"),
        ("entrypoint: ''", "cmd {host}", ""),
        ("entrypoint: [''], command: own", "", "own"),
    ] {
        let service = folder.service(keys);
        assert_eq!([service.words_of_image.join(" "), service.command.join(" ")], [of_image, own], "{keys}");
        assert_eq!(service.working_dir.to_str(), Some("/app"));
    }
    let service = folder
        .service("working_dir: /w, user: 'db:1', stop_signal: SIGINT, init: true, environment: [A=1, UNSET]");
    assert_eq!((service.working_dir.to_str(), service.user.as_deref()), (Some("/w"), Some("db:1")));
    assert_eq!(
        (service.stop_signal, service.has_init, &service.unset[..]),
        (Some(2), true, &["UNSET".to_owned()][..])
    );
    assert_eq!(service.environment.keys().collect::<Vec<_>>(), ["A"]);

    folder.write("cluster.yaml", b"services: {a: {image: i, entrypoint: ['']}}");
    assert!(
        folder
            .read(&["cluster.yaml"])
            .unwrap_err()
            .contains("neither the service `a` nor its image has a command")
    );
}

#[test]
fn a_health_check_inherits_each_value() {
    let folder = Folder::new(&[("cluster.yaml", "")]);
    let second = 1_000_000_000_u64;
    let check = json!({"Test": ["CMD", "probe"], "Interval": 2 * second, "Timeout": second, "Retries": 4});
    folder.add_image("i", &json!({"Cmd": ["cmd"], "Shell": ["bash", "-c"], "Healthcheck": check}));
    let described = |keys: &str| {
        let check = folder.service(&format!("healthcheck: {{{keys}}}")).health?;
        Some(format!(
            "{} {:?}",
            check.test.join(" "),
            [check.poll, check.timeout, check.start_period + check.interval * check.retries]
        ))
    };
    assert_eq!(described("").as_deref(), Some("probe [2s, 1s, 8s]"));
    assert_eq!(described("interval: 1m, retries: 0").as_deref(), Some("probe [5s, 1s, 240s]"));
    assert_eq!(described("test: own, start_period: 1s").as_deref(), Some("bash -c own [2s, 1s, 9s]"));
    assert_eq!(["disable: true", "test: [NONE]"].map(described), [None, None]);
}

#[test]
fn only_a_released_file_runs_without_its_images() {
    let released = "services:\n  a: {image: one, command: sh, user: root}\n  b: {build: ., command: sh}\n";
    let folder =
        Folder::new(&[("cluster.yaml", &format!("{released}{CLIENT}")), ("more.yaml", "services: {}")]);
    let cluster = folder.read(&["cluster.yaml"]).unwrap();
    let a = &cluster.services[0];
    assert_eq!(a.warning.as_deref(), Some("`a` uses programs of this machine in place of its image `one`"));
    assert_eq!((&a.user, cluster.images.len()), (&None, 0));

    let error = "cluster.yaml:2: the images `one`, `myproject-b` are not in the cache\n\
                 help: get them with `faultrun pull -f cluster.yaml -f more.yaml`, or with `faultrun load ARCHIVE`\n\
                 help: for a service with `build`, run `docker compose build` first";
    assert_eq!(folder.read(&["cluster.yaml", "more.yaml"]).unwrap_err(), error);
    for further in [
        "  c: {image: one}\n",
        "  c: {command: sh, stop_signal: TERM}\n",
        "  c: {image: one, command: no-such-program}\n",
    ] {
        let error = super::cluster(&format!("{released}{further}{CLIENT}")).unwrap_err();
        assert!(error.contains("not in the cache"), "{error}");
    }
}

#[test]
fn a_timeline_keeps_its_programs() {
    let folder =
        Folder::new(&[("cluster.yaml", &format!("services: {{a: {{image: i, command: sh}}}}\n{CLIENT}"))]);
    let cached = folder.add_image("i", &json!({}));
    let image = |recorded: Option<&[&str]>| {
        let recorded_images = recorded.map(|names| names.iter().map(ToString::to_string).collect());
        let flags = ClusterFlags { recorded_images, ..folder.flags(&["cluster.yaml"]) };
        folder.read_with(&flags).unwrap().services.remove(0).image
    };
    assert_eq!(
        [image(None), image(Some(&["i"])), image(Some(&[]))],
        [Some(cached.clone()), Some(cached), None]
    );
}

#[test]
fn images_are_listed_without_needing_anything() {
    let text = "name: shop
services:
  db: {image: 'db:${NO_SUCH_TAG:-1}', platform: linux/amd64, volumes: [/var/run/docker.sock:/s]}
  copy: {image: 'db:1', build: .}
  Web: {build: {context: web}}
  own: {command: no-such-program}
  off: {image: off, profiles: [p]}
  none: {image: none, scale: 0}
  spare: {image: spare, profiles: [q]}
x-faultrun: {image: tools, operator: {add: {starts: spare}}}";
    let folder = Folder::new(&[("cluster.yaml", text)]);
    let listed = crate::file::images(&folder.flags(&["cluster.yaml"])).unwrap();
    let listed: Vec<_> =
        listed.iter().map(|image| (&*image.name, image.service.as_deref(), image.build.is_some())).collect();
    let expected = [
        ("db:1", Some("db"), true),
        ("shop-web", Some("Web"), true),
        ("spare", Some("spare"), false),
        ("tools", None, false),
    ];
    assert_eq!(listed, expected);
}
