// The test files that also run on an open network (features.test.ts). Workflows and caches are missing, because a deploy says that they do
// not work there (rules.test.ts).

export interface Feature {
  /** A pattern of test files. */
  readonly files: string
  /** Whether their tests list what all nodes store. Only those get `allowExport`, because it would hide faults in the others. */
  readonly exports?: true
  /** The tests that are left out, by a part of their name, each with the reason. */
  readonly except?: Readonly<Record<string, string>>
}

const testing = (names: string): string => `packages/testing/test/${names}.test.ts`

const LIMITS = 'it needs the limits of deployed code'
const SLOW = 'it takes many seconds, and shorter tests cover the feature'

export const FEATURES: readonly Feature[] = [
  { files: testing('{answers,code,consistency,coordinates,copies,deploy,late,nat,rejected,replication}') },
  { files: testing('{methods,ordered,select,timers,update,usage,users,watching}') },
  { files: testing('{call-order,failing-timers,unanswered,upgrades,value-types}') },
  { files: testing('failed-sends'), exports: true },
  { files: 'examples/{access-log,leaderboard,lease,lifetimes,one-time,password,pub-sub}/simulated.test.ts' },
  {
    files:
      'examples/{recursive-get,rendezvous,replica-monitor,replication,self-destruct,smart-replication}/simulated.test.ts'
  },
  { files: testing('migrations'), except: { 'although all nodes crash in turn': SLOW } },
  { files: testing('outbox'), except: { 'for longer than receipts are kept': SLOW } },
  { files: testing('rows'), exports: true },
  {
    files: testing('indexes'),
    exports: true,
    except: { 'a call that an index cannot hold fails': LIMITS, 'the former definition serves until': SLOW }
  },
  {
    files: testing('classes'),
    exports: true,
    except: { '(always-writable, ring)': SLOW }
  },
  {
    files: testing('requests'),
    except: {
      'bodies of 1 MiB': LIMITS,
      'an export has the requests that wait': LIMITS,
      'a workflow reaches': 'workflows are refused'
    }
  },
  {
    files: testing('rooms'),
    except: {
      'a gateway that falls far behind': LIMITS,
      'of 100,000 joins': SLOW,
      'an export of a crowded room': SLOW
    }
  }
]
