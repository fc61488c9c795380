export { sameValue } from '#proto/types/same-value.ts';
