CREATE TABLE records (number int PRIMARY KEY);
INSERT INTO records VALUES (1);
CREATE ROLE reader;
CREATE ROLE "Former User";
GRANT reader TO "Former User";
CREATE DATABASE "Former Data" OWNER "Former User" IS_TEMPLATE true;
CREATE TABLE former ();
\connect postgres
CREATE TABLE former ();
ALTER TABLE former OWNER TO "Former User";
