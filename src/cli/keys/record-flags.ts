import { Flags } from '@oclif/core';

/** Lets an import or a batch read records that have other fields. */
export const ignoreFieldsFlag = Flags.custom({
  helpValue: 'NAME,..',
  summary: 'fields of the input to ignore; any other unknown field is refused',
  multiple: true,
  multipleNonGreedy: true,
  delimiter: ',',
});
