GRANT ALL ON *.* TO shop WITH GRANT OPTION;
CREATE TABLE records (number int PRIMARY KEY);
INSERT INTO records VALUES (1);
CREATE FUNCTION twice(number int) RETURNS int DETERMINISTIC RETURN 2 * number;
CREATE USER reader, former;
GRANT EXECUTE ON FUNCTION twice TO reader;
CREATE DATABASE `Former Data`;
CREATE TABLE `Former Data`.parents (id int PRIMARY KEY);
CREATE TABLE former (id int REFERENCES `Former Data`.parents (id));
