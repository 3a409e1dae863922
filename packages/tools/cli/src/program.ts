// Defines the program with all its commands. Loading them takes several times as long as a get, so
// run.ts imports this file only on demand.
import type { Command, Terminal } from '@halley/cli-kit'
import { addBackup } from './commands/backup.ts'
import { addCall } from './commands/call.ts'
import { addClass } from './commands/class.ts'
import { addCluster } from './commands/cluster.ts'
import { addCompact } from './commands/compact.ts'
import { addDemo } from './commands/demo.ts'
import { addDeploy } from './commands/deploy.ts'
import { addDev } from './commands/dev.ts'
import { addExport } from './commands/export.ts'
import { addGet, addSource } from './commands/get.ts'
import { addGroups } from './commands/groups.ts'
import { addHealth } from './commands/health.ts'
import { addHints } from './commands/hints.ts'
import { addImport } from './commands/import.ts'
import { addInit } from './commands/init.ts'
import { addInspect } from './commands/inspect.ts'
import { addKeys, addRows } from './commands/keys.ts'
import { addLab } from './commands/lab.ts'
import { addLeave } from './commands/leave.ts'
import { addLogs } from './commands/logs.ts'
import { addLookup } from './commands/lookup.ts'
import { addPeers } from './commands/peers.ts'
import { addIndex, addQuery } from './commands/query.ts'
import { addRecover } from './commands/recover.ts'
import { addRepair } from './commands/repair.ts'
import { addRestore } from './commands/restore.ts'
import { addRing } from './commands/ring.ts'
import { addRollback } from './commands/rollback.ts'
import { addRun } from './commands/run.ts'
import { addCancel, addFailed } from './commands/sends.ts'
import { addServe } from './commands/serve.ts'
import { addKeygen, addSign } from './commands/sign.ts'
import { addStart } from './commands/start.ts'
import { addStatus } from './commands/status.ts'
import { addTracker } from './commands/tracker.ts'
import { addTry } from './commands/try.ts'
import { addUndo } from './commands/undo.ts'
import { addWatch } from './commands/watch.ts'
import { addDelete, addPut, addSet } from './commands/write.ts'
import { rootCommand } from './root-command.ts'

/** The commands, under the headings of `halley --help`. */
const COMMANDS = {
  Develop: [addDemo, addInit, addTry, addDev],
  Objects: [
    addGet,
    addPut,
    addSet,
    addDelete,
    addWatch,
    addInspect,
    addLogs,
    addSource,
    addKeys,
    addKeygen,
    addSign
  ],
  'Classes and workflows': [
    addDeploy,
    addRollback,
    addCall,
    addQuery,
    addClass,
    addIndex,
    addRows,
    addRun,
    addCancel,
    addFailed
  ],
  'Run nodes': [addCluster, addStart, addServe, addLeave],
  'Monitor and repair': [
    addStatus,
    addHealth,
    addPeers,
    addLookup,
    addHints,
    addRing,
    addGroups,
    addRepair,
    addRecover,
    addCompact
  ],
  'Back up': [addExport, addImport, addBackup, addRestore, addUndo],
  Other: [addTracker, addLab]
}

/** @param args the arguments as typed, for the message about wrong usage */
export function createProgram(terminal: Terminal, args: readonly string[]): Command {
  return rootCommand(COMMANDS, terminal, args)
}
