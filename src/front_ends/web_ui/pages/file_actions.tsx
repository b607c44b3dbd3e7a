/**
 * Actions for directories and files: new folder, refresh, rename, delete. A dialog names the file
 * or directory before anything is changed, and shows the master's error if the action fails.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { ask, query, sendJson } from "../api.ts";
import { Confirm, messageOf, type Outcome } from "../components.tsx";
import { plural, size } from "../format.ts";

export const API = "/api/v1/master/";
/** Alluxio's words, which the masters keep for its clients. */
const NOT_IN_SYNC = "UFS dir not in sync";
const CANCELLED = "Cancelled. It may be done all the same: look again in a few seconds.";

/** The data of a file or directory that the dialogs show. */
export type Named = {
  readonly idText: string;
  readonly name: string;
  readonly absolutePath: string;
  readonly isDirectory: boolean;
  readonly lengthBytes: number;
  readonly ufsPath: string;
  readonly persistenceState: string;
};

export type Tell = (outcome: Outcome) => void;

export const below = (directory: string, name: string) =>
  `${directory === "/" ? "" : directory}/${name}`;

export const parentOf = (path: string) => path.slice(0, path.lastIndexOf("/")) || "/";

function TextField(props: {
  readonly label: string;
  readonly value: string;
  readonly onValue: (value: string) => void;
}) {
  return (
    <label class="field">
      {props.label}
      <input
        type="text"
        required
        spellcheck={false}
        autocomplete="off"
        value={props.value}
        // Selects the last name of a path, which is what users mostly change.
        onFocus={({ currentTarget }) =>
          currentTarget.setSelectionRange(
            currentTarget.value.lastIndexOf("/") + 1,
            currentTarget.value.length,
          )
        }
        onInput={({ currentTarget }) => props.onValue(currentTarget.value)}
      />
    </label>
  );
}

export function NewFolder(props: { readonly directory: string; readonly tell: Tell }) {
  const { directory, tell } = props;
  const [name, setName] = useState<string | null>(null);
  return (
    <>
      <button type="button" onClick={() => setName("")}>
        New folder
      </button>
      {name === null ? null : (
        <Confirm
          title="New folder"
          action="Create"
          onCancel={() => setName(null)}
          onConfirm={async () => {
            const path = below(directory, name);
            await sendJson(`${API}mkdir`, { path });
            setName(null);
            tell({ mood: "good", text: `${path} is there.` });
          }}
        >
          <TextField label={`Name, in ${directory}`} value={name} onValue={setName} />
        </Confirm>
      )}
    </>
  );
}

export function Refresh({ directory, tell }: { readonly directory: string; readonly tell: Tell }) {
  const [isBusy, setBusy] = useState(false);
  const refresh = async () => {
    setBusy(true);
    try {
      await sendJson(`${API}refresh`, { path: directory });
      tell({ mood: "good", text: `${directory} shows what its under store has.` });
    } catch (error) {
      tell({ mood: "bad", text: messageOf(error) });
    }
    setBusy(false);
  };
  return (
    <button type="button" disabled={isBusy} onClick={() => void refresh()}>
      {isBusy ? "Refreshing…" : "Refresh from store"}
    </button>
  );
}

/** Sends the change of a dialog. The page tells of a failure that the dialog no longer can. */
function useChange(tell: Tell) {
  const isShown = useRef(true);
  useEffect(
    () => () => {
      isShown.current = false;
    },
    [],
  );
  return async (action: string, fields: object, signal: AbortSignal): Promise<void> => {
    try {
      await sendJson(`${API}${action}`, fields, signal);
    } catch (error) {
      if (signal.aborted) tell({ mood: "quiet", text: CANCELLED });
      else if (!isShown.current) tell({ mood: "bad", text: messageOf(error) });
      throw error;
    }
  };
}

function Rename(props: {
  readonly file: Named;
  readonly tell: Tell;
  readonly onClose: () => void;
}) {
  const { file, tell, onClose } = props;
  const { absolutePath: from } = file;
  const [to, setTo] = useState(from);
  const change = useChange(tell);
  return (
    <Confirm
      title={`Rename ${file.name}`}
      action="Rename"
      onCancel={onClose}
      onConfirm={async (signal) => {
        await change("rename", { from, to }, signal);
        onClose();
        tell({ mood: "good", text: `${from} was renamed to ${to}.`, path: to });
      }}
    >
      <TextField label="New path" value={to} onValue={setTo} />
    </Confirm>
  );
}

/**
 * The number of entries of a directory; null when it is unknown. One that was never listed shows
 * none, whatever its under store has.
 */
async function entryCountOf({ absolutePath: path, lengthBytes }: Named): Promise<number | null> {
  if (lengthBytes > 0) return lengthBytes;
  try {
    const { currentDirectory, ntotalFile } = await ask<{
      readonly currentDirectory?: unknown;
      readonly ntotalFile: number;
    }>(`${API}webui_browse${query({ path, limit: 1 })}`);
    return currentDirectory === undefined ? null : ntotalFile;
  } catch {
    return null; // the masters refuse the delete unless it is empty
  }
}

function directoryText(entryCount: number | null): string {
  if (entryCount === null) return ", if it is empty,";
  if (entryCount === 0) return ", an empty directory,";
  return `, a directory with all its content (${plural(entryCount, "entry", "entries")} and everything below them)`;
}

function Delete(props: {
  readonly file: Named;
  readonly tell: Tell;
  readonly onClose: () => void;
}) {
  const { tell, onClose } = props;
  // The page is refreshed meanwhile. The question must stay the one that the user has read.
  const [file] = useState(props.file);
  const change = useChange(tell);
  const { absolutePath: path, isDirectory, lengthBytes, ufsPath, persistenceState } = file;
  const [entryCount, setEntryCount] = useState<number | null | "counting">(
    isDirectory ? "counting" : null,
  );
  useEffect(() => {
    if (file.isDirectory) void entryCountOf(file).then(setEntryCount); // never fails
  }, [file]);
  const [hasUnseen, setUnseen] = useState(false);
  if (entryCount === "counting") return null;
  // The same dialog goes on with another question.
  if (hasUnseen)
    return (
      <Confirm
        title="Nothing was deleted"
        action="Refresh from store"
        onCancel={onClose}
        onConfirm={async (signal) => {
          await change("refresh", { path, recursive: true }, signal);
          onClose();
          tell({
            mood: "good",
            text: `${path} shows what its under store has. Look at it, and delete again.`,
          });
        }}
      >
        <p>
          The under store has files in <strong class="wrap">{path}</strong> that are not shown here
          yet.
        </p>
      </Confirm>
    );
  return (
    <Confirm
      title={`Delete ${file.name}?`}
      action="Delete"
      isDangerous
      onCancel={onClose}
      onConfirm={async (signal) => {
        // A directory that is called empty may have got files since it was listed.
        const fields = { path, id: file.idText, recursive: (entryCount ?? 0) > 0 };
        try {
          await change("remove", fields, signal);
        } catch (error) {
          if (messageOf(error).includes(NOT_IN_SYNC)) return setUnseen(true);
          throw error;
        }
        onClose();
        tell({ mood: "good", text: `${path} is deleted.`, path: parentOf(path) });
      }}
    >
      <p>
        <strong class="wrap">{path}</strong>
        {isDirectory ? directoryText(entryCount) : `, ${size(lengthBytes)},`} will be deleted
        permanently.
      </p>
      {persistenceState === "PERSISTED" ? (
        <p class="quiet">
          It is also deleted from the under store: <code class="wrap">{ufsPath}</code>
        </p>
      ) : null}
    </Confirm>
  );
}

function Icon({ children }: { readonly children: ComponentChildren }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" width={16} height={16} aria-hidden="true">
      {children}
    </svg>
  );
}

/** Buttons to rename and delete: icons in a table, else words. */
export function FileActions(props: {
  readonly file: Named;
  readonly tell: Tell;
  readonly isBrief?: boolean;
}) {
  const { file, tell, isBrief = false } = props;
  const [asked, setAsked] = useState<"rename" | "delete" | null>(null);
  const close = () => setAsked(null);
  const kind = isBrief ? "sign" : "";
  return (
    <span class="actions">
      <button
        type="button"
        class={kind}
        title="Rename or move"
        aria-label={`Rename ${file.name}`}
        onClick={() => setAsked("rename")}
      >
        {isBrief ? (
          <Icon>
            <path d="M2.5 13.5l.6-2.9 7.7-7.7 2.3 2.3-7.7 7.7zM9.3 4.4l2.3 2.3" />
          </Icon>
        ) : (
          "Rename"
        )}
      </button>
      <button
        type="button"
        class={kind}
        title="Delete"
        aria-label={`Delete ${file.name}`}
        onClick={() => setAsked("delete")}
      >
        {isBrief ? (
          <Icon>
            <path d="M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.6 9h6.8l.6-9M6.7 7v4M9.3 7v4" />
          </Icon>
        ) : (
          "Delete"
        )}
      </button>
      {asked === "rename" ? <Rename file={file} tell={tell} onClose={close} /> : null}
      {asked === "delete" ? <Delete file={file} tell={tell} onClose={close} /> : null}
    </span>
  );
}
