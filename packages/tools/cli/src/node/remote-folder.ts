// Warns if the data folder is on a network file system. LMDB must not be used there: machines that
// open the same file do not share its memory map and its locks, which can damage the database.
//
// Linux reports the type of a file system as a number. On Windows, the form of the path shows a
// network share. On macOS the type cannot be found out, because Node does not report it.
import { statfsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'

/**
 * The f_type of statfs(2): from Linux's magic.h, or from the sources of file systems outside the
 * kernel.
 */
const TYPES: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff534d42, 'SMB'],
  [0xfe534d42, 'SMB'],
  [0x01021997, '9p'],
  [0x65735546, 'FUSE, such as sshfs'],
  [0x00c36400, 'Ceph'],
  [0x5346414f, 'AFS'],
  [0x6b414653, 'AFS'],
  [0x73757245, 'Coda'],
  [0x0bd00bd0, 'Lustre'],
  [0x47504653, 'GPFS'],
  [0x19830326, 'BeeGFS']
])

/**
 * The warning, without a full stop; undefined for a local disk.
 * @param typeOf throws if there is no such folder
 */
export function remoteFolder(data: string, typeOf = fileSystemType): string | undefined {
  const folder = resolve(data)
  const type = /^\\\\[^?.]/.test(folder)
    ? 'a network share'
    : TYPES.get(nearestType(folder, typeOf))
  if (type === undefined) return undefined
  return `${data} is on a network file system (${type}), where the database can be damaged; use a local disk`
}

/**
 * The type of the file system of the folder. If the folder does not exist yet, that of the nearest
 * parent that does.
 */
function nearestType(folder: string, typeOf: (folder: string) => number): number {
  try {
    // On 32-bit systems the number is signed. `>>> 0` makes it unsigned.
    return typeOf(folder) >>> 0
  } catch {
    const parent = dirname(folder)
    return parent === folder ? 0 : nearestType(parent, typeOf)
  }
}

function fileSystemType(folder: string): number {
  return process.platform === 'linux' ? statfsSync(folder).type : 0
}
