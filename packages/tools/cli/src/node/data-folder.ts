// Chooses the data folder for `halley start`. It also warns if a nearby folder has a database,
// because the operator may have left the node's data there.
//
// The folder is the one that the flags and settings name, with one exception. A service or a
// container names its folder with --data. The settings of `halley cluster init` are copied into
// that folder, and name its subfolder `data`. Both mean the same node, so the node uses whichever
// of the two has a database.
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { hasDatabase } from '../backup/folder.ts'

export interface DataNames {
  /** The folder that the flags name, or else the settings, or else the default. */
  readonly data: string
  /** The settings file. */
  readonly config?: string | undefined
  /** The folder that the settings name, or imply. A flag may have overridden it. */
  readonly configured?: string | undefined
  /** The values of --data in their order. The last one counts. */
  readonly flags: readonly string[]
}

/** The default of --data, and the folder in the settings of `halley cluster init`. */
const USUAL = ['halley-data', 'data']

export function chooseDataFolder(names: DataNames): {
  readonly data: string
  readonly warning?: string
} {
  const { data, config, configured, flags } = names
  // If the path is a file, the start fails and says so. No warning is needed.
  if (existsSync(data) && statSync(data).isFile()) return { data }
  const isOther = (folder: string) => hasDatabase(folder) && realPath(folder) !== realPath(data)
  // The exception above: the settings file lies in the folder of --data, and names another folder
  // that has a database.
  const home = config ? dirname(config) : undefined
  if (
    home !== undefined &&
    realPath(home) === realPath(data) &&
    configured &&
    isOther(configured)
  ) {
    const twice = `--data names ${data}, and ${config} names ${configured}`
    return hasDatabase(data)
      ? {
          data,
          warning: `${twice}. Both have a database, and the node uses the first. Move away the one that you do not want`
        }
      : {
          data: configured,
          warning: `${twice}. The node uses the second, which has its data. Name that one with --data`
        }
  }
  // The adjacent folders are the parent, the subfolders, and a sibling with the other usual name.
  // They rarely belong to another node, so a database in one of them gets a warning even if this
  // node has its own: the first start in a wrong folder creates one. The other places are searched
  // only while this node has no database.
  const parent = dirname(resolve(data))
  const twins = USUAL.includes(basename(data)) ? USUAL.map((name) => join(parent, name)) : []
  const adjacent = [parent, ...subfolders(data), ...twins]
  // Without --data, the node may have run in a usual folder before: beside its settings file, or in
  // the working directory.
  const usual = flags.length > 0 ? [] : USUAL.flatMap((name) => [name, join(home ?? '.', name)])
  const isEmpty = !hasDatabase(data)
  const near = isEmpty ? [configured, home, ...flags, ...usual, ...adjacent] : adjacent
  const found = near.find((folder) => folder !== undefined && isOther(folder))
  if (found === undefined) return { data }
  const warning = `this node ${isEmpty ? 'starts empty in' : 'uses'} ${data}, although ${resolve(found)} has a database. If that one is this node's, stop it, and name that folder`
  return { data, warning }
}

// The next two functions ignore errors. The start of the node reports a folder that cannot be used.

function realPath(folder: string): string {
  try {
    return realpathSync(folder)
  } catch {
    return resolve(folder)
  }
}

function subfolders(folder: string): string[] {
  try {
    return readdirSync(folder).map((name) => join(folder, name))
  } catch {
    return []
  }
}
