-- For site.py: the schema, the changes to the rows of group $N, and the queries for all rows.
create view groups as select generate_series(0, 7) n;
create schema "Other";
create type mood as enum ('good', 'a, "b"');
create table "Other"."odd ""name" (
    id int generated always as identity (minvalue 0) primary key, gone int, "a,b" text, data bytea, plain json, parsed jsonb,
    moods mood[], x float8, at timestamptz, span interval, twice int generated always as (id * 2) stored);
alter table "Other"."odd ""name" drop gone;
insert into "Other"."odd ""name" ("a,b", data, plain, parsed, moods, x, at, span) select E'it''s\r\n\n\\q :USER é', '\x00ff',
    '{"b": 1,  "a": 2}', 'null', array['a, "b"', null]::mood[], 0.1::float8 + 0.2, '2020-02-03 04:05:06.789', '-1 day -2 hours' from groups;
create table child (parent int references "Other"."odd ""name" on delete cascade, value json, flag bool, r text);
insert into child select n, column1::json, true, '' from groups, (values ('1'), ('1'), (null)) v;
create table parts (id int, side int, primary key (id, side)) partition by list (side);
create table part0 partition of parts for values in (0);
create table part1 (side int not null, id int not null);
alter table parts attach partition part1 default;
insert into parts select n, 0 from groups;
create table ledger (id serial primary key);
create function refuse() returns trigger language plpgsql as $$ begin raise 'append only'; end $$;
create trigger stays before delete on ledger for each row execute function refuse();
create table emptied as select n r from groups;

----
set datestyle = 'sql, dmy'; set intervalstyle = sql_standard; set extra_float_digits = -3; set bytea_output = escape;
begin isolation level serializable;
delete from "Other"."odd ""name" where id = $N;
insert into child select * from child where parent = 7 limit 3;
update parts set side = 1 where id = $N;
insert into ledger default values;
select 1 / (lastval() = currval('ledger_id_seq'))::int;
truncate emptied;
insert into emptied values ($N);
commit;
begin; delete from parts; rollback;
reset all;

----
table "Other"."odd ""name";
table child;
table parts;
table ledger;
table emptied;
