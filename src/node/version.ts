/** The version in package.json. It is repeated here, because an application's bundle does not contain that file. */
export const VERSION: string = '0.16.0';
