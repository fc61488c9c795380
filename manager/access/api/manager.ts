import type { ManagerApiModules } from '../../api/manager.ts';
import type { StoreView } from '../../store/view.ts';
import type { Logins } from '../login/logins.ts';
import type { Oidc } from '../oidc/oidc.ts';
import type { Projects } from '../projects/projects.ts';

export interface AccessControl {
  readonly logins: Logins;
  /** Loaded at the first call. */
  readonly oidc: () => Promise<Oidc>;
  readonly projects: Projects;
}

export type AccessManager = ManagerApiModules & {
  readonly control: AccessControl;
  /** Removes the images that a project has built from the nodes. `after` is the state without the project. */
  readonly removeProjectImages: (removal: { project: string; after: StoreView }) => Promise<void>;
};
