// Warnings about the gateway's tokens and certificate, and about backups. They appear beside the node's own warnings in the log, `status`,
// `health` and the console.
import { wallMs } from '@halley/clock'
import type { HalleyNode } from 'halley'
import type { Certificate } from '../admission/certificate.ts'
import type { Reloaded } from '../admission/reloaded.ts'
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

export class Warnings {
  backups = (): BackupState => ({ lastAt: 0, everyMs: 0 })
  /** Computed once, because a node's secret does not change while it runs. */
  readonly #secretWarning: string | undefined
  readonly #tokens: Reloaded<unknown> | undefined
  readonly #certificate: Reloaded<Certificate> | undefined
  #logged: readonly string[] = []

  constructor(
    node: HalleyNode,
    tokens: Reloaded<unknown> | undefined,
    certificate: Reloaded<Certificate> | undefined
  ) {
    this.#secretWarning = tokens === undefined ? undefined : secretWarning(node)
    this.#tokens = tokens
    this.#certificate = certificate
  }

  /** Excludes problems with the files, which reloaded.ts logs itself. */
  get #own(): string[] {
    return [this.#secretWarning, expiryWarning(this.#certificate?.current)].filter(
      (warning) => warning !== undefined
    )
  }

  /** Logs the warnings that are new since the last call. */
  log(notice: (line: string) => void): void {
    const own = this.#own
    for (const warning of own) if (!this.#logged.includes(warning)) notice(warning)
    this.#logged = own
  }

  /** Appends the current warnings to those in a view of the node. */
  addTo<View extends { readonly warnings: readonly string[] }>(view: View): View {
    const problems = [this.#tokens?.problem, this.#certificate?.problem, this.backups().warning].filter(
      (one) => one !== undefined
    )
    return { ...view, warnings: [...view.warnings, ...this.#own, ...problems] }
  }
}

function secretWarning(node: HalleyNode): string | undefined {
  const { cluster } = node.status()
  if (cluster === undefined || cluster.secret === 'required') return undefined
  const remedy =
    cluster.secret === undefined
      ? 'start all nodes with --secret-file'
      : 'restart without --secret-optional once all nodes have the secret'
  return `tokens guard only HTTP: this node requires no secret, so any node that reaches it can join, and read and replace every object; ${remedy}`
}

function expiryWarning(certificate: Certificate | undefined): string | undefined {
  if (certificate === undefined) return undefined
  const leftMs = certificate.expiresAt - wallMs()
  if (leftMs > GATEWAY_LIMITS.expiryWarningMs) return undefined
  const at = `${new Date(certificate.expiresAt).toISOString().slice(0, 16).replace('T', ' ')} UTC`
  return `the TLS certificate ${leftMs > 0 ? 'expires' : 'expired'} on ${at}; replace the file of --tls-cert, which needs no restart`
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
