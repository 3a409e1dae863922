// The errors of reading and bundling an object's files.
import { CodedError } from '@halley/model'

/** docs/reference/errors.md is generated from this table. */
export const SOURCE_ERRORS = {
  FILE_UNREADABLE: {
    means:
      'a file is missing or cannot be read, or a folder cannot be made; details: file, or path of the folder'
  },
  CODE_INVALID: {
    means:
      'the file is not text, has a syntax error, imports what cannot be bundled, or has a class that cannot be stored; details: file, line, column',
    advice: 'Correct the object. `halley try FILE` shows the same error.'
  }
} as const

export type SourceErrorCode = keyof typeof SOURCE_ERRORS

export class SourceError extends CodedError<SourceErrorCode> {
  /** The name of the error's class. */
  override name = 'SourceError'
  /** In a bundle, the file that contains the error, relative to the folder of the main file. */
  readonly file: string | undefined
  /** The line of the error, counted from 1. */
  readonly line: number | undefined
  /** The column of the error, counted from 1. */
  readonly column: number | undefined

  constructor(code: SourceErrorCode, message: string, place?: Place, cause?: unknown) {
    super(code, message, { ...place }, cause)
    this.file = place?.file
    this.line = place?.line
    this.column = place?.column
  }
}

export interface Place {
  /** The source file, in a bundle of several. */
  readonly file?: string
  /** The line, counted from 1. */
  readonly line: number
  /** The column, counted from 1. */
  readonly column: number
}

/** A mistake at a place in one of a bundle's files. */
export function mistakeAt(place: Required<Place>, message: string, cause?: unknown): SourceError {
  const { file, line, column } = place
  return new SourceError('CODE_INVALID', `${file}:${line}:${column}: ${message}`, place, cause)
}

/**
 * For `catch`: ignores the error of a file that cannot be read or parsed. If the code imports more
 * than types from that file, the bundler reports the error later.
 */
export function unlessFaulty(error: unknown): undefined {
  if (!(error instanceof SourceError)) throw error
}
