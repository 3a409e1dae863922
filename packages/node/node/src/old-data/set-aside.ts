// Release 0.5.0 moved a node's Raft groups into a folder of their own when its cluster merged into
// an older one. The node warns of such a folder until the operator removes it.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'

export function setAsideFolders(dataFolder: string): string[] {
  const names = readdirSync(dataFolder).filter((name) => name.startsWith('halley-set-aside-'))
  return names.map((name) => join(dataFolder, name))
}

export function setAsideWarning(folder: string): string {
  return `this node has rejoined an older cluster. The ordered objects and classes that it had until then are no longer served, and are kept in ${folder}. Move these folders of all nodes into one, and run "halley restore --if-absent" on it. Delete them if they are not needed`
}
