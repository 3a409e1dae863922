// The errors of the `halley` command: the table of its own error codes, and `CliError`, with which
// a command fails (exit code 1). Usage errors come from commander, the library that parses the
// command line (exit code 2).
import { CodedError, ModelError } from '@halley/model'

/**
 * Codes that only the command line has. Those of nodes and of the library pass through unchanged.
 * docs/reference/errors.md is generated from this table.
 */
export const CLI_ERRORS = {
  NODE_UNREACHABLE: {
    means:
      'nothing answers at the address given with `--node`, or only a proxy; details: node, status',
    retry: true
  },
  NOT_A_NODE: {
    means: 'the server at that address is not a Halley node; details: status'
  },
  FILE_INVALID: {
    means:
      'a file given as an argument is too large, empty, cut off, or not text; details: file, line'
  },
  FILE_UNWRITABLE: {
    means: 'a file cannot be written, such as that of `halley keygen`; details: file'
  },
  NAME_TAKEN: {
    means:
      'the folder that `halley init` or `halley cluster init` would make already exists, or `halley backup` [keeps what is in its folder](../operate/backup.md#reusing-a-folder); details: path'
  },
  INSTALL_FAILED: {
    means:
      '`halley init` has made the project, but npm could not install its packages; details: folder',
    retry: true
  },
  BUILD_FAILED: {
    means:
      'the command that builds the page of a project has failed, and nothing was deployed; details: command'
  },
  COMMANDS_FAILED: {
    means:
      'commands that were sent to `halley dev` by a script failed, or runs of `halley run resume --all` did not continue; details: failed'
  },
  CHILD_FAILED: {
    means: 'a node of `halley demo` did not start',
    retry: true
  },
  INTERRUPTED: {
    means:
      '`halley lab run`, `call --each`, `import`, `restore` or `recover` was stopped before its end; details: imported, after',
    advice:
      'The same command continues from there: `import` and `restore` with the `--after` that the message names.',
    retry: true
  },
  NETWORK_SILENT: {
    means:
      'no node answered at the address where `halley lab crawl` was to start; details: bootstrap',
    retry: true
  },
  OBJECT_FOREIGN: {
    means:
      'a key given to `halley lab watch` holds another object, and nothing was changed; details: key'
  },
  EXPORT_INCOMPLETE: {
    means:
      '`halley export` has written what it found, but objects may be missing, because nodes did not answer, copies could not be read, or its own check failed; details: objects, silent, unread',
    advice:
      'The previous file is kept, and the result is in `FILE.incomplete`. Start the nodes that are down, and export again. Nodes without a secret answer only if they have `--allow-export`. Outside a ring, an export cannot tell that a node is missing unless the asked node knows it. An export is also incomplete if it loses its [snapshot](../operate/backup.md#messages-and-webhooks). That happens if it pauses for ten minutes, if four other snapshots begin, or if one event overwrites more than a log entry holds.',
    retry: true
  },
  IMPORT_INCOMPLETE: {
    means:
      '`halley import` or `restore` has stored what was there, but data may be missing, or revisions too low; details: imported',
    advice:
      'The message names the cause, such as a missing group or [revisions](../operate/backup.md#revisions) that stay lower than at the source. Use a backup of all nodes, or a complete export.'
  },
  LOAD_INCOMPLETE: {
    means:
      '`halley call --each` has read its whole file, but calls were refused, or may not have run; details: called, skipped, refused, unknown',
    advice:
      'Correct those records, and repeat the command. After ten minutes the cluster may have forgotten whether a call ran, so the command repeats such a call only with `--repeat-unknown`.'
  },
  UPGRADE_FAILED: {
    means:
      '`halley class status` has found instances whose upgrade failed, or `halley deploy --dry-run` has found instances whose upgrade would fail, or that would no longer fit into an index; details: outdated, unindexed',
    advice: 'They keep working with their version.'
  },
  INSTANCES_INCOMPLETE: {
    means:
      '`halley class status`, `class instances` or `deploy --dry-run` may have missed instances, because nodes did not answer; details: silent',
    retry: true
  },
  KEY_ABSENT: {
    means:
      'a key that `halley import` or `halley restore` was to bring back is not there; details: key'
  },
  SAVE_ABSENT: {
    means: '`halley undo` has found no save of this cluster in its folder',
    advice:
      'Run it where the deploy ran, or name that folder with `--saves`. Otherwise [restore the class](../build/deploying.md#undoing-from-a-backup) from a backup.'
  },
  UNDO_UNSAFE: {
    means:
      '`halley undo` or `restore --class` with `--yes` may lose a message or deliver it twice, and nothing was changed; details: instances',
    advice: 'Choose [`--all` or `--force`](../build/deploying.md#messages).'
  },
  LEAVE_UNKNOWN: {
    means: 'a node stopped answering while it was leaving the ring; details: node',
    advice: 'Start it again: it will continue to leave.'
  },
  NOT_SERVING: {
    means:
      'requests would fail now, for all keys or for some, says `halley health --check`; details: reasons',
    retry: true
  },
  STOP_UNSAFE: {
    means:
      'no further node may be stopped now, says `halley health --before-stop`; details: reasons',
    retry: true
  },
  APPLICATION_FAILED: {
    means: 'the application of `halley serve` could not start'
  },
  STOP_SLOW: {
    means: 'a node did not stop in time, and its process was ended',
    advice: 'No acknowledged write is lost.'
  }
} as const

export class CliError extends CodedError<string, Readonly<Record<string, unknown>>> {
  override name = 'CliError'
}

export function hasCode(error: unknown, ...codes: string[]): error is CliError {
  return error instanceof CliError && codes.includes(error.code)
}

/** For `catch`: turns an error with one of these codes into undefined. */
export function unless(...codes: string[]): (error: unknown) => undefined {
  return (error) => {
    if (!hasCode(error, ...codes)) throw error
  }
}

/**
 * For `catch`: turns a `CliError` into the result. Any other error is a bug, and is thrown again.
 */
export function asResult(error: unknown): CliError {
  if (error instanceof CliError) return error
  throw error
}

/**
 * Returns what `parse` returns. If `parse` throws a `ModelError`, which means that the input is
 * invalid, this calls `refuse` with the error's message, and returns its result. `refuse` may
 * throw.
 */
export function parseOr<T, Else>(parse: () => T, refuse: (reason: string) => Else): T | Else {
  try {
    return parse()
  } catch (error) {
    if (error instanceof ModelError) return refuse(error.message)
    throw error
  }
}

/** The same error with another message, and with further details. */
export function reworded(error: CliError, message: string, details: object = {}): CliError {
  return new CliError(error.code, message, { ...error.details, ...details }, error)
}
