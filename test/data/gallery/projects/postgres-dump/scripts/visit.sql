CREATE TABLE IF NOT EXISTS records (number int PRIMARY KEY);
INSERT INTO records VALUES (1) ON CONFLICT DO NOTHING;
SELECT 'records: ' || count(*) FROM records;
