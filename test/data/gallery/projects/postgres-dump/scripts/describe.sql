SELECT count(*), sum(number) FROM records;
SELECT rolname, rolpassword, pg_has_role(oid, 'reader', 'member') FROM pg_authid ORDER BY 1;
SELECT datname, datdba::regrole, datistemplate FROM pg_database ORDER BY 1;
\dp
\connect postgres
\dp
\connect notes
TABLE notes;
