// The lab's errors. An invalid experiment file is not among them: it is a usage error.
import { CodedError } from '@halley/model'

/** docs/reference/errors.md is generated from this table. */
export const LAB_ERRORS = {
  DATA_INVALID: {
    means:
      'a trace or a file of round trips is malformed, or does not fit its experiment; details: variant'
  },
  DATA_UNREADABLE: {
    means: 'a file that an experiment names cannot be read; details: file',
    advice: 'Its path is relative to the experiment file.'
  },
  EXPECTATION_MISSED: {
    means: 'an experiment ran, and a result is not what its file expects; details: missed, folder'
  },
  FILE_UNWRITABLE: {
    means: 'the folder for the results of an experiment cannot be made or written; details: folder'
  },
  ROWS_MISSING: {
    means:
      'measuring objects failed and returned no rows, or no row has a column that the file names; details: folder'
  },
  RESULTS_TAKEN: {
    means:
      'the folder is in use, has other files, or has results that are not of this experiment file, and nothing was changed; details: folder',
    advice: 'Use `--out` or `--replace`.'
  },
  RESULTS_INVALID: {
    means:
      'a folder has no complete results of `halley lab run`, or not the lookup that was asked for; details: folder'
  },
  RUN_FAILED: {
    means: 'a run of an experiment failed; details: variant, seed',
    advice: 'The same command resumes from there.'
  }
} as const

type LabErrorCode = keyof typeof LAB_ERRORS

export class LabError extends CodedError<LabErrorCode, Readonly<Record<string, unknown>>> {
  /** The name of the error's class. */
  override name = 'LabError'
}

/** Refuses a data file inside a run. The user gets it as DATA_INVALID. */
export class DataError extends RangeError {}
