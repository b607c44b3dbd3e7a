/**
 * Components that the pages share.
 * @module
 */
import { type ComponentChildren, Fragment } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "./api.ts";
import { count, percent, size } from "./format.ts";
import { addressAt } from "./store.ts";

export function Card(props: {
  readonly title: string;
  readonly aside?: ComponentChildren;
  readonly children: ComponentChildren;
}) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <header class="card-head">
        <h2 id={id}>{props.title}</h2>
        {props.aside}
      </header>
      {props.children}
    </section>
  );
}

export type Mood = "good" | "bad" | "warn" | "quiet" | "accent";

export function Badge(props: { readonly mood: Mood; readonly children: ComponentChildren }) {
  return <span class={`badge ${props.mood}`}>{props.children}</span>;
}

export function Facts(props: {
  readonly pairs: readonly (readonly [string, ComponentChildren])[];
  readonly isColumn?: boolean;
}) {
  return (
    <dl class={props.isColumn === true ? "facts storage" : "facts"}>
      {props.pairs.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Shows a long name or path, which may be wrapped after its separators. */
export function Parts({ text }: { readonly text: string }) {
  return (
    <code>
      {[...text.matchAll(/[^./_=,-]*[./_=,-]*/g)].map(({ 0: part, index }) => (
        <Fragment key={index}>
          {part}
          <wbr />
        </Fragment>
      ))}
    </code>
  );
}

export type Column<T> = {
  readonly head: string;
  readonly cell: (row: T) => ComponentChildren;
  readonly isNumber?: boolean;
  /** For paths and other long texts, which are wrapped so that no column is cut off. */
  readonly isLong?: boolean;
};

const classOf = ({ isNumber, isLong }: Pick<Column<never>, "isNumber" | "isLong">) =>
  isNumber === true ? "number" : isLong === true ? "long" : "";

export function Table<T>(props: {
  /** Name of the table for screen readers. */
  readonly label: string;
  readonly columns: readonly Column<T>[];
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string;
  readonly empty?: string;
}) {
  const { label, columns, rows, keyOf, empty = "None." } = props;
  if (rows.length === 0) return <p class="quiet">{empty}</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a wide table is scrolled by keyboard, too
    <section class="scroll" tabIndex={0} aria-label={label}>
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.head} scope="col" class={classOf(column)}>
                {column.head}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => (
                <td key={column.head} class={classOf(column)} data-head={column.head}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** Shows used and total space as a bar with numbers. */
export function Usage(props: {
  readonly usedBytes: number;
  readonly capacityBytes: number;
  /** Free space, if it is not simply the rest. */
  readonly freeBytes?: number;
}) {
  const { usedBytes, capacityBytes, freeBytes = -1 } = props;
  if (capacityBytes < 0) return <span class="quiet">unknown</span>;
  const share = percent(usedBytes, capacityBytes);
  return (
    <span class="usage">
      <span class="bar" aria-hidden="true">
        <span style={{ width: `${share}%`, minWidth: usedBytes > 0 ? "2px" : 0 }} />
      </span>
      <span>
        {size(usedBytes)}{" "}
        <span class="quiet">
          of {size(capacityBytes)}
          {freeBytes < 0 ? "" : `, ${size(freeBytes)} free`}
        </span>
      </span>
    </span>
  );
}

export function Sparkline(props: { readonly values: readonly number[]; readonly label: string }) {
  const { values, label } = props;
  if (values.length < 2 || values.every((value) => value === values[0]))
    return <svg class="spark" role="img" aria-label={label} />;
  const top = Math.max(...values);
  const bottom = Math.min(...values, 0);
  const span = top - bottom || 1;
  const points = values
    .map((value, at) => {
      const x = (100 * at) / (values.length - 1);
      return `${x.toFixed(2)},${(26 - (24 * (value - bottom)) / span).toFixed(2)}`;
    })
    .join(" ");
  return (
    <svg
      class="spark"
      viewBox="0 0 100 28"
      preserveAspectRatio="none"
      role="img"
      aria-label={label}
    >
      <polyline points={points} />
    </svg>
  );
}

export function Tile(props: {
  readonly name: string;
  readonly value: ComponentChildren;
  readonly note?: ComponentChildren;
  readonly spark?: readonly number[];
}) {
  const { name, value, note, spark } = props;
  return (
    <div class="tile">
      <span class="tile-name">{name}</span>
      <span class="tile-value">{value}</span>
      <span class="tile-note">{note}</span>
      {spark === undefined ? null : (
        <Sparkline values={spark} label={`${name}, the last minutes`} />
      )}
    </div>
  );
}

/** An important message at the top of a page or dialog. */
export function Notice(props: { readonly mood: Mood; readonly children: ComponentChildren }) {
  return (
    <div class={`notice ${props.mood}`} role={props.mood === "bad" ? "alert" : "status"}>
      {props.children}
    </div>
  );
}

export function WebLink(props: { readonly web: string; readonly children: ComponentChildren }) {
  return <a href={`${location.protocol}//${props.web}/`}>{props.children}</a>;
}

/** Shows why a request failed. If only the leader can answer it, links to the leader. */
export function Failure(props: { readonly error: Error }) {
  const { error } = props;
  if (error instanceof ApiError && error.status === 401)
    return (
      <Notice mood="bad">
        This page is for administrators. <a href="/login">Log in</a>
      </Notice>
    );
  if (error instanceof ApiError && error.needsLeader)
    return (
      <Notice mood="warn">
        {error.leader === null ? (
          "There is no leader at the moment. This page will continue as soon as there is one."
        ) : (
          <>
            Only the leader can show this.{" "}
            <a href={addressAt(error.leader.web)}>Open it on the leader, {error.leader.web}</a>
          </>
        )}
      </Notice>
    );
  return <Notice mood="bad">{error.message}</Notice>;
}

export function SearchField(props: {
  readonly label: string;
  readonly placeholder: string;
  readonly value: string;
  readonly onValue: (value: string) => void;
}) {
  return (
    <label class="grow">
      <span class="visually-hidden">{props.label}</span>
      <input
        type="search"
        placeholder={props.placeholder}
        value={props.value}
        onInput={({ currentTarget }) => props.onValue(currentTarget.value)}
      />
    </label>
  );
}

export function Pager(props: {
  readonly offset: number;
  readonly limit: number;
  readonly total: number;
  readonly hrefAt: (offset: number) => string;
}) {
  const { offset, limit, total, hrefAt } = props;
  if (total <= limit && offset === 0) return null;
  const last = Math.max(0, Math.floor((total - 1) / limit) * limit);
  const steps: readonly (readonly [string, number, boolean])[] = [
    ["First", 0, offset > 0],
    ["Previous", Math.max(0, offset - limit), offset > 0],
    ["Next", offset + limit, offset + limit < total],
    ["Last", last, offset < last],
  ];
  return (
    <nav class="pager" aria-label="Pages of this list">
      <span class="quiet">
        {count(Math.min(offset + 1, total))} to {count(Math.min(offset + limit, total))} of{" "}
        {count(total)}
      </span>
      {steps.map(([name, at, isPossible]) =>
        isPossible ? (
          <a
            key={name}
            class="button"
            href={hrefAt(at)}
            onClick={({ currentTarget }) => currentTarget.closest(".card")?.scrollIntoView()}
          >
            {name}
          </a>
        ) : (
          <span key={name} class="button disabled" aria-disabled="true">
            {name}
          </span>
        ),
      )}
    </nav>
  );
}

/**
 * A dialog that asks for confirmation. It stays open and shows the reason when the action fails.
 * The browser's dialog element keeps the focus inside, and closes on Escape.
 */
export function Confirm(props: {
  readonly title: string;
  readonly action: string;
  readonly isDangerous?: boolean;
  readonly children: ComponentChildren;
  /**
   * Carries out the action. The dialog shows the error that it throws.
   * @param signal fires when the user closes the dialog
   */
  readonly onConfirm: (signal: AbortSignal) => Promise<void>;
  readonly onCancel: () => void;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [aborter] = useState(() => new AbortController());
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<string | null>(null);
  // A layout effect, so that the dialog is open before the next key is handled.
  useLayoutEffect(() => {
    const shown = dialog.current;
    const opener = document.activeElement;
    shown?.showModal();
    return () => {
      shown?.close();
      // The browser returns the focus by itself, unless the dialog was already closed by its own
      // button.
      if (opener instanceof HTMLElement && opener.isConnected) opener.focus();
    };
  }, []);
  const confirm = async () => {
    setBusy(true);
    setProblem(null);
    try {
      await props.onConfirm(aborter.signal);
    } catch (error) {
      setProblem(messageOf(error));
    }
    setBusy(false);
  };
  const closed = () => {
    // A refresh of the page may have removed the dialog, too.
    if (dialog.current?.isConnected === true) aborter.abort();
    props.onCancel();
  };
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={closed}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (!isBusy) void confirm();
        }}
      >
        <h2 id={id}>{props.title}</h2>
        {props.children}
        {problem === null ? null : <Notice mood="bad">{problem}</Notice>}
        <p class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button
            type="submit"
            class={props.isDangerous === true ? "danger" : "primary"}
            aria-disabled={isBusy}
          >
            {isBusy ? "Please wait…" : props.action}
          </button>
        </p>
      </form>
    </dialog>
  );
}

/** Result of an action of the user, to be shown. */
export type Outcome = {
  readonly mood: Mood;
  readonly text: string;
  /** The page to show next, when the current file was renamed or deleted. */
  readonly path?: string;
} | null;

export function useOutcome(): readonly [Outcome, (outcome: Outcome) => void] {
  return useState<Outcome>(null);
}

export const messageOf = (error: unknown) =>
  error instanceof Error ? error.message : String(error);
