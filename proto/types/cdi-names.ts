/** The name of a device in the Container Device Interface: `VENDOR/CLASS=NAME`, such as `nvidia.com/gpu=0`. */
const CDI_NAME = /^[a-z][\w.-]*\/[a-z][\w.-]*=[a-z0-9][\w.:-]*$/i;

export function isCdiName(text: string): boolean {
  return CDI_NAME.test(text);
}
