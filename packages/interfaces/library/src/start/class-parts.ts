// Connects the implementation of classes (packages/ordered/classes) to a real node: gives it the
// node's disk, log and clocks, and ways to scan the always-writable objects. The interface is
// `ClassParts`, which the test network implements too.
import { setTimeout } from 'node:timers/promises'
import type { ClassParts, StoredVersion } from '@halley/classes'
import { steadyMs, wallMs } from '@halley/clock'
import type { ExportedVersion, ExportPage } from '@halley/local-client'
import { encodeValueOf, fromLegacyCode, sha256 } from '@halley/model'
import { readNote, writeNote } from '@halley/node/disk'
import type { UntimedEvent } from '@halley/node/health'
import { type Storage, StorageError } from '@halley/storage'
import { listKeys } from '../api/keys.ts'

export function classPartsOf(
  storage: Storage,
  log: (event: UntimedEvent) => void,
  exportPage: (cursor?: string) => Promise<ExportPage>,
  stopping: AbortSignal
) {
  const warn = (message: string): void => log({ level: 'warn', event: 'classes-delayed', message })
  const report = (error: unknown): undefined => {
    if (!(error instanceof StorageError)) throw error
    if (!stopping.aborted) warn(`this node’s copy of a class is not usable: ${error.message}`)
  }
  return {
    cache: {
      read(name) {
        try {
          return readNote(storage, `class ${name}`)
        } catch (error) {
          return report(error)
        }
      },
      write: (name, text) => writeNote(storage, `class ${name}`, text).catch(report)
    },
    // Scans the whole network by exporting it. Nodes place objects by the hashes of their keys, so
    // there is no way to ask for a prefix.
    async scanPlain(prefix, cursor, withStates) {
      const { objects, silent, next } = await exportPage(cursor)
      const found = objects
        .filter(({ key }) => key.startsWith(prefix))
        .map(({ key, versions }) => ({
          key,
          codeHashes: versions.map(({ code = '' }) => sha256(code)),
          codes: versions.flatMap(({ code }) => code ?? []),
          timers: versions.flatMap(({ timers = [] }) => timers),
          versions: withStates ? versions.map(storedVersion) : []
        }))
      return { objects: found, silent, next }
    },
    // Scans only this node's own copies.
    async scanOwn(prefix, after) {
      const { keys, next } = await listKeys(storage, { prefix, ...(after && { after }) }, wallMs())
      // Plain values are left out. The listing has the code of only one version, so a copy with
      // several versions gets no hashes: its code is unknown.
      const objects = keys.flatMap(({ key, versions, codeHash }) =>
        codeHash === undefined && versions === 1
          ? []
          : { key, codeHashes: codeHash && versions === 1 ? [codeHash] : [] }
      )
      return { objects, silent: [], next }
    },
    warn,
    steady: steadyMs,
    ownWall: wallMs,
    // The timer rejects only when the node stops.
    sleep: (ms) => setTimeout(ms, undefined, { signal: stopping }).catch(() => {}),
    stopping
  } satisfies Partial<ClassParts>
}

function storedVersion(version: ExportedVersion): StoredVersion {
  const { code: source, handlers = [] } = version
  const state = encodeValueOf(version, 'the state')
  return source === undefined
    ? { state }
    : { state, code: fromLegacyCode({ source, hash: sha256(source), handlers }) }
}
