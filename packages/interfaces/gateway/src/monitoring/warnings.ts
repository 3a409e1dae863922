// Warnings about the gateway's tokens and certificate, about backups, and about the BitTorrent
// tracker. They appear beside the node's own warnings in the log, `status`, `health` and the
// console.
import { wallMs } from '@halley/clock'
import type { HalleyNode, HealthProblem, HealthView } from 'halley'
import type { Certificate } from '../access/certificate.ts'
import type { Reloaded } from '../access/reloaded.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import type { MetricTable } from './metrics.ts'

/** How the scheduled backups of a node are doing. */
export interface BackupState {
  /** When the last one began, in milliseconds since 1970; 0 if there is none. */
  readonly lastAt: number
  /** 0 without a schedule. */
  readonly everyMs: number
  readonly warning?: string | undefined
}

export type Advice = Pick<HealthProblem, 'kind' | 'message' | 'remedy'>

interface Warning extends Advice {
  /** What the log and the field `warnings` say. */
  readonly sentence: string
}

export class Warnings {
  backups = (): BackupState => ({ lastAt: 0, everyMs: 0 })
  tracker = (): readonly Advice[] => []
  /** Computed once, because a node's secret does not change while it runs. */
  readonly #secretWarning: Warning | undefined
  readonly #id: string
  readonly #tokens: Reloaded<unknown> | undefined
  readonly #certificate: Reloaded<Certificate> | undefined
  #logged: readonly string[] = []

  constructor(
    node: HalleyNode,
    tokens: Reloaded<unknown> | undefined,
    certificate: Reloaded<Certificate> | undefined
  ) {
    this.#secretWarning = tokens === undefined ? undefined : secretWarning(node)
    this.#id = node.id
    this.#tokens = tokens
    this.#certificate = certificate
  }

  /** Excludes problems with the files, which reloaded.ts logs itself. */
  get #own(): Warning[] {
    return [this.#secretWarning, expiryWarning(this.#certificate?.current)].filter(
      (warning) => warning !== undefined
    )
  }

  /** Logs the warnings that are new since the last call. */
  log(notice: (line: string) => void): void {
    const own = this.#own.map(({ sentence }) => sentence)
    for (const warning of own) if (!this.#logged.includes(warning)) notice(warning)
    this.#logged = own
  }

  /** Appends the current warnings to those in a view of the node. */
  addTo<View extends Pick<HealthView, 'warnings' | 'problems'>>(view: View): View {
    const all = [
      ...this.#own,
      ...reported('tokens-invalid', this.#tokens?.problem, 'Correct the file of tokens'),
      ...reported(
        'certificate-invalid',
        this.#certificate?.problem,
        'Correct the files of the certificate'
      ),
      ...reported(
        'backup-overdue',
        this.backups().warning,
        'Fix what prevents the backup: the node retries by itself'
      ),
      ...this.tracker().map((advice) => ({ ...advice, sentence: advice.message }))
    ]
    const problems = all.map(
      ({ kind, message, remedy }): HealthProblem => ({
        kind,
        level: 'warn',
        nodes: [this.#id],
        message,
        remedy,
        effects: []
      })
    )
    return {
      ...view,
      warnings: [...view.warnings, ...all.map(({ sentence }) => sentence)],
      ...(view.problems && { problems: [...view.problems, ...problems] })
    }
  }
}

function reported(kind: string, message: string | undefined, remedy: string): Warning[] {
  return message === undefined ? [] : [{ kind, message, remedy, sentence: message }]
}

/** A warning whose sentence ends with its remedy. */
function advised(kind: string, message: string, advice: string): Warning {
  const remedy = advice.charAt(0).toUpperCase() + advice.slice(1)
  return { kind, message, remedy, sentence: `${message}; ${advice}` }
}

function secretWarning(node: HalleyNode): Warning | undefined {
  const { cluster } = node.status()
  if (cluster === undefined || cluster.secret === 'required') return undefined
  const remedy =
    cluster.secret === undefined
      ? 'start all nodes with --secret-file'
      : 'restart without --secret-optional once all nodes have the secret'
  const message =
    'tokens guard only HTTP: this node requires no secret, so any node that reaches it can join, and read and replace every object'
  return advised('secret-missing', message, remedy)
}

function expiryWarning(certificate: Certificate | undefined): Warning | undefined {
  if (certificate === undefined) return undefined
  const leftMs = certificate.expiresAt - wallMs()
  if (leftMs > GATEWAY_LIMITS.expiryWarningMs) return undefined
  const at = `${new Date(certificate.expiresAt).toISOString().slice(0, 16).replace('T', ' ')} UTC`
  const message = `the TLS certificate ${leftMs > 0 ? 'expires' : 'expired'} on ${at}`
  return advised(
    'certificate-expiring',
    message,
    'replace the file of --tls-cert, which needs no restart'
  )
}

export const BACKUP_METRICS: MetricTable<BackupState> = {
  halley_backup_last_success_timestamp_seconds: {
    help: 'when the last scheduled backup of this node began, in seconds since 1970; 0 without one',
    read: ({ lastAt }) => lastAt / 1_000
  },
  halley_backup_interval_seconds: {
    help: 'the interval of `--backup-every`; 0 without a schedule',
    read: ({ everyMs }) => everyMs / 1_000
  }
}

export const CERTIFICATE_METRICS: MetricTable<Certificate | undefined> = {
  halley_tls_certificate_expiry_timestamp_seconds: {
    help: 'when the certificate of `--tls-cert` expires, in seconds since 1970; 0 without one',
    read: (certificate) => (certificate?.expiresAt ?? 0) / 1_000
  }
}
