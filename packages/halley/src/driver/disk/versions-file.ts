// Stores the versions of the cluster's members (packages/membership/src/peers/versions.ts), so that a restarted node knows what those
// that are down can read. Earlier releases never look these entries up.
import { FORMS, formatPeerVersion, type Membership, type PeerVersion, parsePeerVersion } from '@halley/model'
import type { StoredVersions } from '@halley/node'
import { type Storage, StorageError, witnessCount } from '@halley/storage'

const KEY = new TextEncoder().encode('versions')

/** The witness count at the last `halley downgrade`. If it has not risen since, no release from 0.3.0 on has run on the folder. */
const DOWNGRADE_KEY = new TextEncoder().encode('downgraded')

/** A ring that a release before 0.3.0 has left may still have members of that release. 0.2.0 ends with this form. */
const BEFORE_0_3_0: PeerVersion = { version: 'unknown', forms: FORMS.full }

export class VersionsFile {
  /** What the disk tells at the start. A damaged entry counts as empty. */
  readonly initial: StoredVersions
  readonly #storage: Storage
  readonly #onFailure: () => void
  #written: { readonly versions: StoredVersions; readonly text: string }

  /**
   * @param storage must not have been written to since it was opened, or it no longer shows which release left it
   * @param onFailure called if the disk refuses the versions. The next update tries again
   */
  constructor(storage: Storage, ring: Membership | undefined, onFailure: () => void) {
    this.#storage = storage
    this.#onFailure = onFailure
    const lines = read(storage, KEY).matchAll(/^(\S+) (.+)$/gm)
    const stored = new Map(lines.map(([, node = '', version = '']) => [node, parsePeerVersion(version)]))
    this.#written = { versions: stored, text: textOf(stored) }
    const older = witnessCount(storage) > Number(read(storage, DOWNGRADE_KEY)) ? [] : (ring?.members ?? [])
    this.initial = new Map([...older.map(({ id }) => [id, BEFORE_0_3_0] as const), ...stored])
  }

  async update(versions: StoredVersions): Promise<void> {
    if (versions === this.#written.versions) return
    const text = textOf(versions)
    try {
      if (text !== this.#written.text)
        await this.#storage.write([{ space: 'meta', key: KEY, value: Buffer.from(text) }])
      this.#written = { versions, text }
    } catch (error) {
      if (!(error instanceof StorageError)) throw error
      this.#onFailure()
    }
  }
}

/** Before a downgrade. The earlier release would not update the versions, so they would be wrong after the next upgrade. */
export function forgetVersions(storage: Storage): Promise<void> {
  return storage.write([
    { space: 'meta', key: KEY, value: null },
    {
      space: 'meta',
      key: DOWNGRADE_KEY,
      value: Buffer.from(String(witnessCount(storage))),
      usesReserve: true
    }
  ])
}

/** A line for each member: its id, a space, and the version as the member announced it. */
function textOf(versions: StoredVersions): string {
  return Array.from(versions, ([node, version]) => `${node} ${formatPeerVersion(version)}\n`).join('')
}

function read(storage: Storage, key: Uint8Array): string {
  try {
    return new TextDecoder().decode(storage.read('meta', key))
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    return ''
  }
}
