/** Returns the share of its full size at which a benchmark runs, for quick comparisons. Goals are those of the full size. */
export function benchSize(): number {
  const size = Number(process.env['SHOAL_BENCH_SIZE'] ?? 1);
  if (size >= 0.02 && size <= 1) return size;
  throw new Error(`invalid SHOAL_BENCH_SIZE ${process.env['SHOAL_BENCH_SIZE']}: expected 0.02 to 1`);
}
