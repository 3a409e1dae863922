// The errors of the storage: one class, with a stable code for each kind of failure. Programs and
// scripts of operators act on the codes.
import { CodedError } from '@halley/model'

/** docs/reference/errors.md is generated from this table. */
export const STORAGE_ERRORS = {
  KEY_EMPTY: {
    means: 'a key of the database has no bytes',
    isInternal: true
  },
  KEY_TOO_LONG: {
    means: 'a key of the database is longer than the limit; details: length, max (bytes)',
    isInternal: true
  },
  VALUE_TOO_LARGE: {
    means: 'a value of the database is longer than the limit; details: length, max (bytes)',
    isInternal: true
  },
  BATCH_TOO_LARGE: {
    means: 'one write has too many changes or bytes; details: length, max',
    isInternal: true
  },
  QUEUE_FULL: {
    means: 'too much data is waiting to be written; details: waiting, max (bytes)',
    advice: 'If it persists, the disk is too slow for the load.',
    retry: true
  },
  DISK_FULL: {
    means: 'the disk is full, and no part of the write was stored',
    advice: 'The node resumes writing when there is space.',
    retry: true
  },
  WRITE_FAILED: {
    means: 'the disk failed or is read-only, and the node writes nothing until it works again',
    advice: 'If the node does not resume by itself, restart it.',
    retry: true
  },
  COMPACTION_REFUSED: {
    means: 'the database cannot be compacted now, and is unchanged',
    retry: true
  },
  CORRUPT_VALUE: {
    means: 'stored bytes do not match their checksum; details: space, key (hex)',
    advice: 'The other copies replace them. If it happens again, replace the disk.',
    retry: true
  },
  CLOSED: {
    means: 'the storage was closed',
    isInternal: true
  },
  NOT_A_FOLDER: {
    means: 'the data folder is something else, such as a file'
  },
  NO_PERMISSION: {
    means: 'this user may not read and write the data folder'
  },
  NOT_A_DATABASE: {
    means: '`halley.mdb` in the data folder is not a Halley database',
    advice:
      'Name another folder with `--data`, or start with `--refill` to have the other nodes fill a new database.'
  },
  TRUNCATED: {
    means: '`halley.mdb` ends before its contents do',
    advice:
      'Start with `--refill` to have the other nodes fill a new database, or restore the folder.'
  },
  DAMAGED: {
    means: 'the structure of `halley.mdb` is damaged, or its log is there without it',
    advice:
      'Start with `--refill` to have the other nodes fill a new database, or restore the folder.'
  },
  NEWER_FORMAT: {
    means: 'a newer version of Halley wrote the data folder; details: found, known',
    advice: 'Start that version, or restore a backup that this version has made.'
  },
  OLDER_FORMAT: {
    means: 'a version of Halley that is too old wrote the data folder; details: found, known',
    advice: 'Let that version hand everything over (`halley leave`), or begin with an empty folder.'
  },
  FOLDER_IN_USE: {
    means: 'another process uses the folder of a node or of a backup; details: pid, if it is known'
  },
  FOLDER_OF_ANOTHER_NODE: {
    means: 'the data folder belongs to another node; details: owner, expected',
    advice: 'Put back the `identity.key` that belongs to it, or name another folder.'
  },
  FOREIGN_LOG: {
    means: '`halley.log` in the data folder does not belong to its database; details: log',
    advice: 'Put back the log that belongs to the database, or remove this one.'
  },
  OPEN_FAILED: {
    means: 'the database cannot be opened'
  }
} as const

export type StorageErrorCode = keyof typeof STORAGE_ERRORS

/**
 * A failure that comes from outside: bad input, a disk, another process. Our own bugs are assertion
 * errors.
 */
export class StorageError extends CodedError<StorageErrorCode> {
  override name = 'StorageError'
}

/** The message of anything that was thrown. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown)
}

/** The end of the message for a damaged database: what the operator can do. */
export const REMEDY =
  'restore it, or start with --refill to have the other nodes fill a new database'
