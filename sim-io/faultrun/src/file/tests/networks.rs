//! Addresses and names.

use super::*;

/// The lines of each node's `/etc/hosts` without those of localhost.
fn names(text: &str) -> Vec<String> {
    let cluster = cluster(&format!("x-s: &s {{command: sh}}\n{text}\n{CLIENT}")).unwrap();
    let lines = |node| cluster.hosts_file(NodeId(node)).lines().skip(2).collect::<Vec<_>>().join(", ");
    (1..=cluster.hosts.len() as u16 + 1).map(lines).collect()
}

#[test]
fn a_host_resolves_those_that_share_a_network_with_it() {
    let text = "services:
  web: {<<: *s, networks: [front], links: ['app:linked']}
  app: {<<: *s, networks: {front: {aliases: [api]}, rear: {aliases: [user]}}, container_name: c}
  db: {<<: *s, networks: [back]}
  alone: {<<: *s, network_mode: none}
networks: {back: {name: one}, rear: {name: one}}";
    let expected = [
        "10.0.0.1 web-1 web, 10.0.0.2 app-1 app c api linked, 10.0.0.5 client-1",
        "10.0.0.1 web-1 web, 10.0.0.2 app-1 app c api user, 10.0.0.3 db-1 db, 10.0.0.5 client-1",
        "10.0.0.2 app-1 app c user, 10.0.0.3 db-1 db, 10.0.0.5 client-1",
        "10.0.0.4 alone-1 alone",
        "10.0.0.1 web-1 web, 10.0.0.2 app-1 app c api user, 10.0.0.3 db-1 db, 10.0.0.5 client-1",
    ];
    assert_eq!(names(text), expected);
}

#[test]
fn addresses_come_from_the_subnet_and_avoid_static_ones() {
    let text = "services:
  a: {<<: *s, networks: [default, sub], scale: 2}
  b: {<<: *s, networks: {sub: {ipv4_address: 172.20.0.3}}}
  c: {<<: *s, networks: {default: {ipv4_address: 10.0.0.1}}}
networks: {sub: {ipam: {config: [{subnet: 'fd00::/64'}, {subnet: 172.20.0.0/24}]}}}";
    let names = names(text);
    assert_eq!(names[2], "172.20.0.2 a-1 a, 172.20.0.4 a-2 a, 172.20.0.3 b-1 b, 172.20.0.5 client-1");
    assert_eq!(names[3], "10.0.1.1 a-1 a, 10.0.0.2 a-2 a, 10.0.0.1 c-1 c, 10.0.0.5 client-1");
}

#[test]
fn extra_hosts_hide_services_and_hosts_share_addresses() {
    let text = "services:
  a: {<<: *s, extra_hosts: ['b=1.2.3.4', 'six:[::1]', 'machine:host-gateway']}
  b: {<<: *s, network_mode: host, extra_hosts: {x: [1.1.1.1, 2.2.2.2]}}
  c: {<<: *s, network_mode: 'service:a'}
  d: {<<: *s, network_mode: host}";
    let names = names(text);
    let of_a = "1.2.3.4 b, ::1 six, 10.0.0.2 machine, 10.0.0.1 a-1 a, 10.0.0.2 b-1, 10.0.0.1 c-1 c, 10.0.0.2 d-1 d, 10.0.0.5 client-1";
    assert_eq!([&names[0], &names[2]], [of_a; 2]);
    assert!(names[1].starts_with("1.1.1.1 x, 2.2.2.2 x, 10.0.0.1 a-1 a, 10.0.0.2 b-1 b"), "{}", names[1]);
}

#[test]
fn impossible_connections_are_errors() {
    let fixed = "networks: {n: {ipv4_address: 10.1.0.1}}";
    for (a, b, cause, help) in [
        (fixed, fixed, "`a` has the address 10.1.0.1 already", "another"),
        ("", &format!("{fixed}, scale: 2"), "2 replicas of `b` cannot all have", "one service for each"),
        ("", "networks: {n: {ipv4_address: 127.0.0.2}}", "invalid value of `ipv4_address`", "172.20.0.5"),
        ("", "extra_hosts: ['x:y']", "invalid value of `extra_hosts`", "`y` is no IP address"),
        ("", "network_mode: 'container:vpn'", "the container `vpn`", "to leave `b` out"),
        ("", "network_mode: 'container:b', container_name: b", "`network_mode` has a cycle", "remove"),
    ] {
        let text = format!("services:\n  a: {{command: sh, {a}}}\n  b: {{command: sh, {b}}}\n{CLIENT}");
        expect_mistake(&text, 3, cause, help);
    }
}

/// The rules are those of `Normalize` in compose-go.
#[test]
fn links_and_a_shared_network_imply_a_restart_unless_the_dependency_is_written_out() {
    for (keys, restarts) in [
        ("links: [db]", true),
        ("links: ['db:other'], volumes_from: [db]", true),
        ("network_mode: 'service:db', volumes_from: [db]", true),
        ("volumes_from: ['db:ro']", false),
        ("links: [db], depends_on: [db]", false),
        ("network_mode: 'service:db', depends_on: {db: {condition: service_started}}", false),
    ] {
        let text = format!("services: {{db: {{command: sh}}, web: {{command: sh, {keys}}}}}\n{CLIENT}");
        let web = &cluster(&text).unwrap().services[1];

        assert_eq!(web.depends_on.len(), 1, "{keys}");
        assert_eq!(web.restarts_with == [0], restarts, "{keys}");
    }
}
