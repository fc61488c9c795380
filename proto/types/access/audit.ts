/** The author of a spec that the managers have written by themselves. No caller's name has brackets. */
export const AUTOMATIC = '(automatic)';

/** What only a request's handler knows for its audit record. Names only: never a value that may be secret. */
export interface AuditFacts {
  /** Who logs in, or tries to, on a route that needs no credential. */
  readonly user?: string;
  /** The id of the credential that a login has created. */
  readonly credential?: string;
  /** The name of the object, if the path has only its id, or nothing. */
  readonly object?: string;
  /** The project of the object. Its operators can read the record. */
  readonly project?: string;
}
