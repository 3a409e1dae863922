// Loads LMDB, a native library, for the first data folder. A node without a folder runs without it,
// as does a bundled program that leaves it out.
import type * as lmdb from 'lmdb'
import { messageOf, StorageError } from '../errors.ts'

export type Lmdb = typeof lmdb

/** @throws StorageError OPEN_FAILED */
export async function loadLmdb(): Promise<Lmdb> {
  try {
    return await import('lmdb')
  } catch (error) {
    const message = `a data folder needs the package lmdb, which cannot be loaded: ${messageOf(error)}`
    throw new StorageError('OPEN_FAILED', message, {}, error)
  }
}
