import { ALL_PROJECTS, ROLES } from '../access/rights.ts';
import type { Setting } from './setting.ts';
import { BOOLEAN, oneOf, type ValueType } from './value-types.ts';

/* The settings that give the tasks of a service a socket for the API. */

const PROJECTS_MAX = 20;

const PROJECTS: ValueType<readonly string[]> = {
  expected: `1 to ${PROJECTS_MAX} projects separated by commas, or ${ALL_PROJECTS} for all`,
  parse(text) {
    if (text === ALL_PROJECTS) return [text];
    const names = text.split(',').map((name) => name.trim());
    return names.length <= PROJECTS_MAX && names.every((name) => /^\w[\w.-]*$/.test(name))
      ? names
      : undefined;
  },
};

export const SOCKET_SETTINGS = {
  apiRole: {
    label: 'shoal.api',
    type: oneOf(...ROLES),
    help: "Each task gets the socket /var/run/docker.sock, with this role in the service's project.",
  },
  apiProjects: {
    label: 'shoal.api.projects',
    type: PROJECTS,
    help: "The socket's role applies to these projects instead. Only an administrator may set this.",
    needs: 'shoal.api',
  },
  isApiReadOnly: {
    label: 'shoal.api.read-only',
    type: BOOLEAN,
    fallback: 'false',
    help: 'The socket has only those rights of its role that change nothing.',
    needs: 'shoal.api',
  },
} as const satisfies Record<string, Setting>;
