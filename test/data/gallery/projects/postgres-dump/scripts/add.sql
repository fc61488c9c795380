INSERT INTO records SELECT generate_series(1001, 1100);
