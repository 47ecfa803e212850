-- For site.py: the schema, the changes to the rows of group $N, and the queries for all rows.
pragma journal_mode = wal;
begin;
create view groups as with recursive g(n) as (select 0 union select n + 1 from g where n < 7) select n from g;
create table "odd ""name" (id integer primary key autoincrement, "a,b" text, data blob, x real, whole real, free, twice as (id * 2));
insert into "odd ""name" select n, 'it''s' || char(0, 10, 233), x'00ff', 0.1 + 0.2, 2, 9e999 from groups;
alter table "odd ""name" add later default 'old';
create table child (parent references "odd ""name" on delete cascade, value);
insert into child select n, column1 from groups, (values (1), (1), ('1'), (null), (''), (x''));
create table pairs (a, b, value real, primary key (a, b)) without rowid;
insert into pairs select n, 'b', 1 from groups;
create table named (name text primary key, mail unique collate nocase, edits default 0);
insert into named (name, mail) select column1 || n, column1 || n from groups, (values ('a'), ('b'), ('c'), ('d'));
create trigger counts after update of mail on named begin update named set edits = edits + 1 where name = new.name; end;
create table ledger (id integer primary key, body);
create trigger stays before delete on ledger begin select raise(abort, 'append only'); end;
create virtual table words using fts5(body, content = ledger);
create trigger indexes after insert on ledger begin insert into words (rowid, body) values (new.id, new.body); end;
create virtual table direct using fts5(body);
commit;

----
begin;
update "odd ""name" set whole = 3 where id = $N;
delete from "odd ""name" where id = $N;
replace into pairs values ($N, 'b', 2);
update pairs set b = 'c' where a = $N;
replace into named (name, mail) values ('a$N', 'B$N');
insert or ignore into named (name) values ('c$N');
insert into named (name) values ('c$N') on conflict (name) do update set mail = 'e$N';
update or replace named set mail = 'd$N' where name = 'c$N';
insert into ledger (body) values ('word');
insert into direct (rowid, body) values (last_insert_rowid(), 'word');
commit;

----
select * from "odd ""name";
select rowid, * from child;
select * from pairs;
select rowid, * from named;
select * from ledger;
select rowid from words('word');
select rowid, * from direct('word');
