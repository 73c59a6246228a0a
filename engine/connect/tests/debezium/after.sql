-- The changes after the snapshot.
insert into customers (name, vip, score) values ('Alan', true, null);
update customers set name = 'Ada L.' where id = 1;
update customers set id = 40 where id = 2;
delete from customers where id = 3;
begin;
insert into customers (name) values ('Nobody');
rollback;
insert into kinds select 3, small, whole, single, "double", flag, code, label, raw, day, moment, millis, zoned, clock, price, amount, token,
    doc, docb, address, span, feeling, numbers, words, pause, tree, cash from kinds where id = 2;
insert into kinds (id, single, "double", day, moment, zoned, clock, price, amount, numbers)
    values (4, 'NaN', 'Infinity', '1900-01-01', 'infinity', '2024-01-01 00:00:00+00', '00:00:00', 0, -0.5, '{}');
insert into kinds (id, day, moment, zoned, price, pause) values (5, 'infinity', '-infinity', 'infinity', null, '-1 year -01:02:03');
delete from kinds where id = 1;
update pairs set value = 'two';
update pairs set b = 'y';
delete from pairs;
update whole_rows set value = 'b';
update whole_rows set id = 2;
delete from whole_rows;
insert into notes values ('new');
truncate notes;
alter table customers add column color text default 'red';
update customers set id = 10 where id = 1;
insert into customers (name) values ('Last');
