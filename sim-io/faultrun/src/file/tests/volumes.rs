//! Which volumes are shared, in memory, or left out.

use super::*;
use crate::model::cluster::{Memory, Storage};

fn read(services: &str, extension: &str) -> Cluster {
    let text = format!("x-s: &s {{command: sh}}\nservices:\n{services}\n{CLIENT}  {extension}");
    Folder::new(&[("cluster.yaml", &text), ("dir/sub/file", "")]).read(&["cluster.yaml"]).unwrap()
}

/// For each service, its targets with what is shared there.
fn shared(cluster: &Cluster) -> Vec<String> {
    let of_service = |service: &Service| {
        let shares = service.volumes.iter().filter_map(|volume| match &volume.storage {
            Storage::Shared(share) => {
                let (target, folder) = (volume.target.display(), share.folder.display());
                Some(format!(
                    "{target}={}[{folder}]{}",
                    share.name,
                    if share.is_read_only { "ro" } else { "" }
                ))
            }
            _ => None,
        });
        shares.collect::<Vec<_>>().join(" ")
    };
    cluster.services.iter().map(of_service).collect()
}

#[test]
fn services_share_what_one_of_them_can_write() {
    let services = "
  a: {<<: *s, volumes: [v:/v, ./dir:/dir, read:/read:ro, own:/own, ./dir/sub/file:/file]}
  b: {<<: *s, volumes: [{source: v, target: /w, read_only: true, volume: {subpath: x/y}}, ./dir/sub:/sub, read:/read:ro]}
  c: {<<: *s, volumes: ['.:/app', ./dir/sub/file:/file, ./other:/other]}";
    assert_eq!(shared(&read(services, "")), ["/dir=./dir[] /v=v[]", "/sub=./dir[sub] /w=v[x/y]ro", ""]);
}

#[test]
fn replicas_share_only_on_request() {
    let services =
        "  a: {<<: *s, scale: 2, volumes: [v:/v, ./dir:/dir, /anonymous]}\n  b: {<<: *s, volumes: [v:/v]}";
    let cluster = read(services, "");
    assert_eq!((shared(&cluster), cluster.notes.len()), (vec![String::new(); 2], 2));
    assert_noted(
        &cluster,
        "each replica of `a` has its own `./dir`; to share it, add `shared_volumes: [./dir]`",
    );
    assert_eq!(shared(&read(services, "shared_volumes: [v, ./dir/]")), ["/dir=./dir[] /v=v[]", "/v=v[]"]);
    let prepared = read(services, "shared_volumes: [v]\n  prepare: {b: sh}");
    assert_eq!(shared(&prepared), ["/v=v[]", ""]);
    assert_noted(&prepared, "`b` has its own `v`, since it has `prepare`");
    let text =
        format!("services: {{a: {{command: sh, volumes: [data:/d]}}}}\n{CLIENT}  shared_volumes: [date]");
    expect_mistake(&text, 4, "no service has the volume or folder `date`", "did you mean `data`?");
}

#[test]
fn volumes_from_reaches_through_services() {
    let services = "
  c: {<<: *s, volumes_from: ['b:ro'], volumes: [own:/y]}
  b: {<<: *s, volumes_from: [a]}
  a: {<<: *s, volumes: [/x, v:/y], tmpfs: /z}";
    let cluster = read(services, "");
    assert_eq!(shared(&cluster), ["/x=a:/x[]ro", "/x=a:/x[] /y=v[]", "/x=a:/x[] /y=v[]"]);
    assert_eq!(
        (cluster.services[0].volumes.len(), &cluster.services[0].depends_on[..]),
        (2, &[(1, Condition::Started)][..])
    );
}

#[test]
fn a_tmpfs_has_its_options() {
    let service = "  a:
    <<: *s
    tmpfs: ['/a:rw,size=1.5k,mode=755,uid=7', '/b:size=50%']
    volumes: [{type: tmpfs, target: /c, tmpfs: {size: 2GiB, mode: 01777}}]";
    let storages: Vec<_> =
        read(service, "").services[0].volumes.iter().map(|volume| volume.storage.clone()).collect();
    let memories = [
        Memory { size_bytes: Some(1_536), mode: Some(0o755), owner: Some((7, 0)) },
        Memory::default(),
        Memory { size_bytes: Some(2 << 30), mode: Some(0o1777), owner: None },
    ];
    assert_eq!(storages, memories.map(Storage::Memory));
}

#[test]
fn the_state_of_this_machine_is_not_copied() {
    let service = "  a: {<<: *s, volumes: ['/:/host:ro', /proc:/p, /dev/shm:/dev/shm, /dev/null:/masked, /etc/localtime:/etc/localtime]}";
    let cluster = read(service, "placeholders: true");
    let contents: Vec<_> = cluster.services[0].volumes.iter().map(|volume| volume.contents.clone()).collect();
    assert_eq!(contents, [Contents::Empty, Contents::Text(String::new()), Contents::Empty]);
    assert_noted(&cluster, "`a` gets an empty folder for `/`");
    assert_noted(&cluster, "`/etc/localtime` of this machine is not mounted");
}
