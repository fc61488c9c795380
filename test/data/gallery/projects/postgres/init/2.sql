INSERT INTO imported SELECT generate_series(21, 40);
