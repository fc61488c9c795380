import type { Setting } from './setting.ts';
import { plainText, type ValueType } from './value-types.ts';

/* The labels that `shoal deploy` gives to the mounts of a volume that stands for a folder of a Compose project. */

export interface FolderOwner {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

const FOLDER_OWNER: ValueType<FolderOwner> = {
  expected: 'UID:GID:MODE, such as 1000:1000:755',
  parse(text) {
    const [, uid, gid, mode] = /^(\d{1,10}):(\d{1,10}):([0-7]{1,4})$/.exec(text) ?? [];
    return mode === undefined
      ? undefined
      : { uid: Number(uid), gid: Number(gid), mode: Number.parseInt(mode, 8) };
  },
};

/** The owner of an image can be checked only if all tasks have the same one. */
const IMAGE: ValueType<string> = {
  expected: 'the name of an image, without a template',
  parse: (text) => (text === '' || text.includes('{{') ? undefined : text),
};

export const FOLDER_SETTINGS = {
  folder: {
    label: 'shoal.volume.folder',
    type: plainText('a relative path, such as ./data'),
    help: 'Set by `shoal deploy`: the volume has this directory of the project below `files`.',
  },
  filesImage: {
    label: 'shoal.volume.folder.files',
    type: IMAGE,
    help: "Set by `shoal deploy`: before a task starts, the mounted path gets what has changed in this image's `/files`.",
  },
  dataImage: {
    label: 'shoal.volume.folder.data',
    type: IMAGE,
    help: "Set by `shoal deploy`: while the volume is empty, it gets this image's `/files`.",
  },
  folderOwner: {
    label: 'shoal.volume.folder.owner',
    type: FOLDER_OWNER,
    help: 'Set by `shoal deploy`: the mounted directory gets this owner and mode as long as it still has the default ones.',
  },
} as const satisfies Record<string, Setting>;
