-- For site.py: the schema, the changes to the rows of group $N, and the queries for all rows.
set sql_mode = 'NO_AUTO_VALUE_ON_ZERO';
create view g as with recursive g(n) as (select 0 union select n + 1 from g where n < 7) select n from g;
create table `odd ``name` (
    id int auto_increment primary key, `a,b` text character set latin1, data blob, parsed json, mood enum('2', '1'), flags bit(9),
    x float, at timestamp(3) null on update current_timestamp(3), never timestamp null, place point, twice double as (x * 2));
insert into `odd ``name` (id, `a,b`, data, parsed, mood, flags, x, at, never, place)
    select n, 'it''s\0\n\\é', x'00ff', '{"a": null}', '1', 257, 1.2345678, '2020-02-03 04:05:06.789', 0, point(1, 2) from g;
create table child (id int primary key, parent int, above int,
    foreign key (parent) references `odd ``name` (id) on delete cascade on update cascade,
    foreign key (above) references child (id) on delete cascade);
insert into child select n, n, null from g;
insert into child select n + 10, n, n from g;
insert into child select n + 20, null, n + 10 from g;
create table cleared (id int primary key, a int, b int,
    foreign key (a) references child (id) on delete set null, foreign key (b) references child (id) on delete set null);
insert into cleared select n, n, n + 20 from g;
create table links (child int, foreign key (child) references child (id) on delete cascade);
insert into links select n + 10 from g union all select n + 10 from g;
create table plain (name char(9), x float) engine myisam;
insert into plain values ('a', 0.1), ('a', 0.1), (null, null);
create table ledger (id serial primary key, body text);
create trigger stays before delete on ledger for each row signal sqlstate '45000' set message_text = 'it''s append only';
create trigger copies after insert on ledger for each row insert into plain values ('a\\b', null);

----
set time_zone = '+05:00';
update `odd ``name` set id = id + 100 where id = $N;
delete from `odd ``name` where id = $N + 100;
replace into cleared values (7, null, null);
insert into ledger (body) values ('a');
select if(last_insert_id() = max(id), 1, (select n from g)) from ledger;
select if(count(*) > 0, 1, (select n from g)) from plain where name = 'a\\b';
begin; insert into plain values ('A', 0.1); delete from cleared; rollback;

----
set time_zone = '+00:00';
select *, x + 0e0 from `odd ``name`;
select * from child;
select * from cleared;
select * from links;
select * from plain;
select * from ledger;
