export interface Finding {
  /** `error`: Shoal does not work. `warning`: it works less well. */
  readonly level: 'error' | 'warning' | 'ok';
  readonly what: string;
  /** What to do. */
  readonly advice?: string;
}
