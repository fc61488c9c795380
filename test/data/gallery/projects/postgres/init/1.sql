CREATE TABLE imported (number int);
INSERT INTO imported SELECT generate_series(1, 20);
