interface ProjectOption {
  readonly value: string;
  readonly label: string;
}

const UNCHOSEN = '';

/** A form begins with a project only if there is no other: what it creates is open to that project's members. */
export function initialProject([only = UNCHOSEN, ...others]: readonly string[]): string {
  return others.length === 0 ? only : UNCHOSEN;
}

export function projectOptions(projects: readonly string[]): ProjectOption[] {
  const options = projects.map((name) => ({ value: name, label: name }));
  return initialProject(projects) === UNCHOSEN
    ? [{ value: UNCHOSEN, label: 'choose…' }, ...options]
    : options;
}

export function projectLack(project: string): string | undefined {
  return project === UNCHOSEN ? 'Choose a project.' : undefined;
}
