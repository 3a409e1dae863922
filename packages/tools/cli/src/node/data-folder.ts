// Chooses the data folder of a node, and looks for the node's data in the other places where an
// operator may have left it.
//
// A service and a container name their folder with --data, and the settings of
// `halley cluster init`, which are copied into that folder, name its subfolder `data`. Both mean
// the same node, so it uses the one that has a database.
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { hasDatabase } from '../backup/folder.ts'

export interface DataNames {
  /** The folder that the flags and the settings come to. */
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
  // No node starts in a file, so the error is all that there is to say.
  if (existsSync(data) && statSync(data).isFile()) return { data }
  const isOther = (folder: string) => hasDatabase(folder) && realPath(folder) !== realPath(data)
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
  // Two nodes rarely have folders like these, so the warning is repeated after the first start has
  // created a database.
  const parent = dirname(resolve(data))
  const twins = USUAL.includes(basename(data)) ? USUAL.map((name) => join(parent, name)) : []
  const adjacent = [parent, ...subfolders(data), ...twins]
  // Without a flag, the node may have run with settings before, or without them.
  const usual = flags.length > 0 ? [] : USUAL.flatMap((name) => [name, join(home ?? '.', name)])
  const isEmpty = !hasDatabase(data)
  const near = isEmpty ? [configured, home, ...flags, ...usual, ...adjacent] : adjacent
  const found = near.find((folder) => folder !== undefined && isOther(folder))
  if (found === undefined) return { data }
  const warning = `this node ${isEmpty ? 'starts empty in' : 'uses'} ${data}, although ${resolve(found)} has a database. If that one is this node's, stop it, and name that folder`
  return { data, warning }
}

// The start of the node reports a folder that cannot be used, so these two do not.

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
