CREATE TABLE IF NOT EXISTS records (number int PRIMARY KEY);
INSERT IGNORE INTO records VALUES (1);
SELECT concat('records: ', count(*)) FROM records;
