// The test files that also run on an open network (features.test.ts). Workflows and caches are
// missing, because a deploy says that they do not work there (rules.test.ts). So are logins with
// claims, which are refused (open-logins.test.ts).

export interface Feature {
  /** A pattern of test files. */
  readonly files: string
  /**
   * Whether their tests list what all nodes store. Only those get `allowExport`, because it would
   * hide faults in the others.
   */
  readonly exports?: true
  /**
   * The tests that run with each change, by a part of their name. The others run before a release.
   * Default: all.
   */
  readonly sample?: readonly string[]
  /** The tests that are left out, by a part of their name, each with the reason. */
  readonly except?: Readonly<Record<string, string>>
}

const feature = (names: string): string => `test/features/${names}.test.ts`

const LIMITS = 'it needs the limits of deployed code'
const LOGIN = 'it needs a login, which an open network refuses'
const SLOW = 'it takes many seconds, and shorter tests cover the feature'

export const FEATURES: readonly Feature[] = [
  { files: 'packages/measuring/testing/test/unanswered.test.ts' },
  { files: feature('replication/{copies,nat,replication,select}') },
  {
    files: feature('objects/{answers,code,coordinates,rejected,usage}'),
    except: {
      'for concurrent versions with other code':
        'these are rivals, among which a pin selects (seniority.test.ts)'
    }
  },
  { files: feature('classes/{methods,value-types}') },
  { files: feature('{ordered/ordered,timers/timers,values/update,watching/watching}') },
  {
    files: feature(
      '{classes/{call-order,upgrades},objects/deploy,timers/failing-timers,values/{consistency,late}}'
    ),
    sample: [
      'always-writable: many calls',
      'no split lets a get miss',
      'one of many puts with the same condition',
      'repairs an object whose onUpdate throws',
      'a tick at a replica is repeated',
      'a deploy adds new fields',
      'the copy for onUpgrade costs'
    ],
    except: {
      'takes over a value without code': 'such a deploy is refused (creator.test.ts)',
      'the objects that two nodes have put at once': 'these are rivals, each with its own creator'
    }
  },
  {
    files: feature('ordered/failed-sends'),
    exports: true,
    sample: ['a failed webhook outlasts crashes']
  },
  { files: 'examples/{password,pub-sub,recursive-get}/simulated.test.ts' },
  { files: 'examples/{access-log,lifetimes,rendezvous}/simulated.test.ts', sample: [] },
  {
    files:
      'examples/{replica-monitor,replication,self-destruct,smart-replication}/simulated.test.ts',
    sample: []
  },
  {
    files: 'examples/{leaderboard,lease,one-time}/simulated.test.ts',
    sample: ['after repeated partitions', 'while the leader is cut off']
  },
  {
    files: feature('classes/migrations'),
    sample: ['rows of the largest size'],
    except: { 'although all nodes crash in turn': SLOW }
  },
  {
    files: feature('ordered/outbox'),
    sample: [
      'messages create their receiver',
      'a webhook is repeated with one id',
      'the largest arguments'
    ],
    except: { 'for longer than receipts are kept': SLOW }
  },
  {
    files: feature('classes/rows'),
    exports: true,
    sample: [
      'all nodes crashing loses none',
      'reading past the limits',
      'an import replaces the rows'
    ]
  },
  {
    files: feature('queries/indexes'),
    exports: true,
    sample: ['an entry carries its fields', 'a query survives the loss of a node'],
    except: { 'a call that an index cannot hold fails': LIMITS }
  },
  {
    files: feature('classes/classes'),
    exports: true,
    sample: [
      'and idle ones by the sweep',
      'on each side of a split',
      'a visitor creates instances'
    ],
    except: { '(always-writable, ring)': SLOW, 'methods know their user': LOGIN }
  },
  {
    files: feature('workflows/requests'),
    sample: ['a new leader repeats a request'],
    except: {
      'a response may take minutes':
        'a young group gets another leader after ten minutes, which repeats the request',
      'bodies of 1 MiB': LIMITS,
      'an export has the requests that wait': LIMITS,
      'a workflow reaches': 'workflows are refused'
    }
  },
  {
    files: feature('rooms/rooms'),
    sample: [
      'peers see each other',
      'a broadcast reaches all or some',
      'a change of leader makes nobody leave'
    ],
    except: {
      'a gateway that falls far behind': LIMITS,
      'a grace period keeps the seat': LOGIN,
      'keeps the user of its connection': LOGIN,
      'joins from one address': SLOW,
      'an export of a crowded room': SLOW
    }
  }
]
