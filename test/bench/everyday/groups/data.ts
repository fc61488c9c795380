import { CONSTANT, type Group, ON_MANAGER, ON_TASK, rowsBy } from '../rows.ts';

const task = rowsBy(ON_TASK);
const worker = rowsBy(['worker']);
const manager = rowsBy(ON_MANAGER);
const local = rowsBy(['manager']);

const NO_COPY = { before: 'rm -rf copy' };
const SAME_OUTPUT = 'cmp out $IN/big';
const SAME_INSIDE = 'holds /tmp/copy; inside rm -r /tmp/copy';
/** Counts blocks, because `wc -c` of busybox is slower than the engines. */
const SINK = 'busybox dd bs=64k iflag=fullblock of=/dev/null <$IN/big 2>&1';
const ALL_READ = 'has "^$((N * 1000 / 65536))[+][01] records in"';
const RUN = 'docker run --rm --network none --log-driver none';

/** Rows for a task whose layer has the file or directory /$DATA. */
const COPIES = [
  task('cp-in', 'docker cp $IN/$DATA $TASK:/tmp/copy', SAME_INSIDE),
  task('cp-out', 'docker cp $TASK:/$DATA copy', 'diff -r copy $IN/$DATA', NO_COPY),
  manager('shoal-cp-in', 'shoal service cp $IN/$DATA app:/tmp/copy', SAME_INSIDE, {
    peer: 'docker cp $IN/$DATA $TASK:/tmp/copy',
  }),
  manager('shoal-cp-out', 'shoal service cp app:/$DATA copy', 'diff -r copy $IN/$DATA', {
    ...NO_COPY,
    peer: 'docker cp $TASK:/$DATA copy',
  }),
  task('export', 'docker export $TASK', 'tar -xOf out $DATA | wc -c | cmp - bytes'),
  worker(
    'commit',
    'docker commit $TASK committed',
    'worker run --rm --network none committed busybox find /$DATA -type f | wc -l | cmp - files; worker rmi committed',
    { before: 'inside touch /turn$TURN' },
  ),
];

function withData(name: string): Pick<Group, 'functions' | 'prepare'> {
  return {
    functions: `DATA=${name}
      holds() { worker cp $TASK:$1 - | tar -xO | wc -c | cmp - bytes; }`,
    prepare: `start_task "busybox mkdir -p /tmp; busybox cp -a /in/$DATA /"
      find $IN/$DATA -type f | wc -l >files
      find $IN/$DATA -type f -exec cat {} + | wc -c >bytes`,
  };
}

export const BYTES: Group = {
  name: 'bytes',
  size: 15_000,
  unit: 'kB',
  input: 'big',
  ...withData('big'),
  rows: [
    ...COPIES,
    task('exec-out', 'docker exec $TASK busybox cat /big', SAME_OUTPUT),
    task('exec-in', `docker exec -i $TASK ${SINK}`, ALL_READ),
    manager('shoal-exec-out', 'shoal service exec -T app -- busybox cat /big', SAME_OUTPUT, {
      peer: 'docker exec $TASK busybox cat /big',
    }),
    manager('shoal-exec-in', `shoal service exec -T app -- ${SINK}`, ALL_READ, {
      peer: `docker exec -i $TASK ${SINK}`,
    }),
    local('run-out', `${RUN} -v $IN:/in:ro $IMAGE busybox cat /in/big`, SAME_OUTPUT),
    local('run-in', `${RUN} -i $IMAGE ${SINK}`, ALL_READ),
  ],
};

export const FILES: Group = {
  name: 'files',
  size: 500,
  unit: 'files',
  input: 'tree',
  ...withData('tree'),
  rows: [
    ...COPIES,
    task('diff', 'docker diff $TASK', 'names "^A /tree/.*dat$" $N'),
    worker('ps-size', 'docker ps -s --format {{.Size}}', 'has "^[1-9].*[kMG]B .virtual"'),
  ],
};

const IS_WHOLE = 'whole $NAME';

/** `fresh` imports a layer that neither the engine nor the registry has seen. */
export const IMAGES: Group = {
  name: 'images',
  size: 8_000,
  unit: 'kB',
  input: 'big',
  functions: `NAME=$REGISTRY/image$TURN:1
    archive() { echo $TURN >turn; cp $ROOT_ARCHIVE layer.tar; tar -rf layer.tar turn -C $IN big; }
    fresh() { archive; docker import layer.tar $NAME; }
    whole() { docker run --rm --network none $1 busybox stat -c %s /big | cmp - <(stat -c %s $IN/big); }`,
  prepare: 'fresh; keep KEPT $NAME',
  rows: [
    local('import', 'docker import layer.tar $NAME', IS_WHOLE, { before: 'archive' }),
    manager('save', 'docker save $KEPT', 'tar -tf out manifest.json; (($(stat -c %s out) > N * 1000))'),
    manager('load', 'docker load -i image.tar', IS_WHOLE, {
      before: 'fresh; docker save -o image.tar $NAME; docker rmi $NAME',
    }),
    local('push', 'docker push $NAME', 'has "digest: sha256:"', { before: 'fresh' }),
    local('pull', 'docker pull $NAME', IS_WHOLE, { before: 'fresh; docker push $NAME; docker rmi $NAME' }),
    local('rmi', 'docker rmi $NAME', 'has ^Deleted', { ...CONSTANT, before: 'fresh' }),
    manager('history', 'docker history -q $KEPT', 'lines 1', CONSTANT),
    manager('image-inspect', 'docker image inspect $KEPT', 'has $KEPT', CONSTANT),
  ],
};
