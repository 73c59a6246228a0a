-- The tables and their rows before the connector starts.
create type mood as enum ('sad', 'happy');
create table customers (id serial primary key, name text not null, note text, vip boolean not null default false, score int default 7);
create table kinds (
    id bigint primary key, small smallint, whole integer, single real, "double" double precision, flag boolean, code char(3),
    label varchar(20), raw bytea, day date, moment timestamp, millis timestamp(3), zoned timestamptz, clock time, price numeric(10, 2),
    amount numeric, token uuid, doc json, docb jsonb, address inet, span int4range, feeling mood, numbers integer[], words text[],
    pause interval, tree xml, cash money
);
create table pairs (b text, a integer, value text, primary key (a, b));
create table whole_rows (id integer primary key, value text not null, big text);
alter table whole_rows replica identity full;
create table notes (line text);
alter table customers alter note set storage external;
alter table whole_rows alter big set storage external;

insert into customers (name, note) values ('Ada', repeat('n', 2500)), ('Grace', null);
insert into kinds (id) values (1);
insert into kinds values (
    2, -3, 4, 1.5, -2.25e100, true, 'ab', E'tab\t"é\\', '\x00ff10', '2024-02-29', '2024-02-29 12:34:56.789012', '1969-12-31 23:59:59.5',
    '2024-02-29 12:34:56.78+02', '12:34:56.789', -1234.5, 128.000, '123e4567-e89b-12d3-a456-426614174000', '{"a": 1}', '{"b":[1,2]}',
    '10.0.0.1', '[1,5)', 'happy', '{1,null,3}', '{"a b",NULL,"NULL","q\"\\"}', '1 month 2 days 00:00:03.5', '<a/>', 12.5
);
insert into pairs values ('x', 1, 'one');
insert into whole_rows values (1, 'a', repeat('w', 2500));
insert into notes values ('old');
