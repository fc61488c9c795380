INSERT INTO records SELECT seq FROM seq_21_to_40;
