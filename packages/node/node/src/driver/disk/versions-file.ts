// Stores which release of Halley each member of the cluster runs
// (packages/dht/membership/src/peers/versions.ts). A restarted node then knows which formats the
// members that are down can read.

import { formatPeerVersion, parsePeerVersion } from '@halley/membership'
import type { Storage } from '@halley/storage'
import type { StoredVersions } from '../../cores/index.ts'
import { ifReadable, type NoteWriter, noteWriter, readNote } from './notes.ts'

const NOTE = 'versions'

export class VersionsFile {
  /** The versions that were stored when the node started. A damaged entry counts as empty. */
  readonly initial: StoredVersions
  readonly #write: NoteWriter
  #written: StoredVersions | undefined

  /** @param onFailure called if the disk refuses the versions. The next update tries again */
  constructor(storage: Storage, onFailure: () => void) {
    const lines = (ifReadable(() => readNote(storage, NOTE)) ?? '').matchAll(/^(\S+) (.+)$/gm)
    this.initial = new Map(
      lines.map(([, node = '', version = '']) => [node, parsePeerVersion(version)])
    )
    this.#write = noteWriter(storage, NOTE, onFailure, textOf(this.initial))
  }

  /** Whether these versions have yet to be written. The core makes a new map at each change. */
  lacks(versions: StoredVersions): boolean {
    return versions !== this.#written
  }

  async update(versions: StoredVersions): Promise<void> {
    if (this.lacks(versions) && (await this.#write(textOf(versions)))) this.#written = versions
  }
}

/** A line for each member: its id, a space, and the version as the member announced it. */
function textOf(versions: StoredVersions): string {
  return Array.from(versions, ([node, version]) => `${node} ${formatPeerVersion(version)}\n`).join(
    ''
  )
}
