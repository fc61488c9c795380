import { settingsOf } from './settings/read.ts';
import type { ServiceSpec } from './specs.ts';

/* The `pre_start` hooks of a service are jobs that are named after it. */

/** `position` counts from 1. */
export function hookNameOf(service: string, position: number): string {
  return `${service}-pre-start-${position}`;
}

/** Returns the service's part of a name such as `web-pre-start-1`; undefined for other names. */
export function serviceOfHook(name: string): string | undefined {
  return /^(.+)-pre-start-\d+$/.exec(name)?.[1];
}

export function isHookOf(name: string, service: Pick<ServiceSpec, 'name' | 'labels'>): boolean {
  return serviceOfHook(name) === service.name && settingsOf(service).preStart !== undefined;
}
