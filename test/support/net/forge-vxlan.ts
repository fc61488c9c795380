/* Sends one VXLAN packet with a UDP datagram in it: TO PORT VNI NODE_ADDRESS TASK_ADDRESS. */
import { createSocket } from 'node:dgram';

const [to, port, vni, node = '', task = ''] = process.argv.slice(2);
const bytesOf = (address: string): number[] => address.split('.').map(Number);
const source = [...bytesOf(task).slice(0, 3), 250];

const vxlan = Buffer.from([8, 0, 0, 0, 0, 0, 0, 0]);
vxlan.writeUIntBE(Number(vni), 4, 3);
const ethernet = Buffer.from([2, 0x5a, ...bytesOf(node), 2, 0x5a, ...source, 8, 0]);
const ip = Buffer.from([0x45, 0, 0, 28, 0, 0, 0, 0, 64, 17, 0, 0, ...source, ...bytesOf(task)]);
const sum = Array.from({ length: 10 }, (_, at) => ip.readUInt16BE(2 * at)).reduce((a, b) => a + b);
ip.writeUInt16BE(0xffff - (sum % 0xffff), 10);
const udp = Buffer.from([0, 9, 0, 9, 0, 8, 0, 0]);

const socket = createSocket('udp4');
socket.send(Buffer.concat([vxlan, ethernet, ip, udp]), Number(port), to, () => socket.close());
