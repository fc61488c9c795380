// `npm run check` runs knip twice. With --production it reads only the patterns that end with "!", and so finds code
// that only tests use.
export default ({ production }) => ({
  workspaces: {
    '.': {
      entry: [
        '{agent,deploy}/**/main.ts!',
        'deploy/bin/*.{ts,mjs}!',
        '{proto,deploy/package/manual}/generate.ts!',
        'deploy/demo/{check-machine,load}.ts!',
        'deploy/console/main.ts!',
        'test/**/*.{ts,mjs}',
      ],
      project: ['{agent,deploy,manager,proto,scheduler}/**/*.{ts,mjs}!', 'test/**/*.{ts,mjs}'],
    },
    'manager/raft': { project: ['{src,testing}/**/*.ts!', '{test,examples}/**/*.ts'] },
  },
  ignore: ['proto/gen/**'],
  // A file may export for its tests what it uses itself.
  ignoreExportsUsedInFile: production === true,
  // Programs of the machine, which deploy/setup installs.
  exclude: ['binaries'],
  // Started by their paths.
  ignoreDependencies: ['oxlint', 'oxlint-tsgolint', 'protobufjs-cli'],
});
