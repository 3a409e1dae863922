// The scheduled backups of 0.3.0 have no tag of their cluster in their names. Their first line
// names the cluster's Raft groups, if there were any.

/** The id of the Raft groups whose objects an export has. @param head the start of the file */
export function groupsNamedIn(head: string): string | undefined {
  return /^\{"halley":"export",[^\n]*"cluster":"([^"]+)"/.exec(head)?.[1]
}
