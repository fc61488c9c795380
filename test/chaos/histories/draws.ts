/** The node with the data, another worker, or the manager. */
export type Role = 'data' | 'other' | 'manager';

export type Draw = <const T>(...values: readonly T[]) => T;
