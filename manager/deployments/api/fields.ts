export { fieldChanges, stackHider } from '../history/fields.ts';
