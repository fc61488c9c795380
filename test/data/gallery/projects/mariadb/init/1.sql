CREATE TABLE records (number int);
INSERT INTO records SELECT seq FROM seq_1_to_20;
