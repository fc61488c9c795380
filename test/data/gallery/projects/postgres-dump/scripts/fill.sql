-- A load stays at record 500 while the file exists.
CREATE FUNCTION passes(number int) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  WHILE number = 500 AND (pg_stat_file('/tmp/load-held', true)).size IS NOT NULL LOOP
    COPY (SELECT) TO '/tmp/loading';
    PERFORM pg_sleep(0.2);
  END LOOP;
  RETURN true;
END $$;
ALTER TABLE records ADD CHECK (passes(number));
INSERT INTO records SELECT generate_series(2, 1000);
GRANT SELECT ON records TO reader;
DROP TABLE former;
\connect postgres
DROP TABLE former;
ALTER DATABASE "Former Data" IS_TEMPLATE false;
DROP DATABASE "Former Data";
DROP ROLE "Former User";
CREATE ROLE author LOGIN PASSWORD 'pen' IN ROLE reader;
CREATE DATABASE notes OWNER author;
\connect notes
CREATE TABLE notes (line text);
INSERT INTO notes VALUES ('CREATE ROLE "Shop-Admin";'), ('DROP ROLE IF EXISTS "Shop-Admin";'), ('\connect 🐟');
