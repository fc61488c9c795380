create table entries (id serial primary key, text text not null)
