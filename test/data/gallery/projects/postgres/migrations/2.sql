ALTER TABLE records ADD COLUMN IF NOT EXISTS written timestamp DEFAULT clock_timestamp();
