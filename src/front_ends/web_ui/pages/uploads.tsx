/**
 * Uploads of files. They belong to the frame, not to a page, so they go on while the user looks at
 * other pages, and a failure stays in view until it is dismissed.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { ask, query, sendFile } from "../api.ts";
import { messageOf, Notice, type Outcome, useOutcome } from "../components.tsx";
import { plural, rate, size } from "../format.ts";
import { API, below } from "./file_actions.tsx";

type Sending = {
  readonly name: string;
  readonly sentBytes: number;
  readonly totalBytes: number;
  readonly startedMs: number;
};

function Progress({
  sending,
  onCancel,
}: {
  readonly sending: Sending;
  readonly onCancel: () => void;
}) {
  const { name, sentBytes, totalBytes, startedMs } = sending;
  const seconds = Math.max(0.1, (Date.now() - startedMs) / 1000);
  const isSent = sentBytes === totalBytes;
  return (
    <div class="notice sending">
      <span class="grow">
        <strong>{name}</strong>{" "}
        <span class="quiet">
          {isSent
            ? "sent; the file is being completed…"
            : `${size(sentBytes)} of ${size(totalBytes)}, ${rate(sentBytes / seconds)}`}
        </span>
      </span>
      <button type="button" onClick={onCancel}>
        Cancel
      </button>
      <progress aria-label={`Sending ${name}`} value={sentBytes} max={Math.max(1, totalBytes)} />
    </div>
  );
}

/**
 * Fails if the path exists. Checked before the upload, because a browser does not always get the
 * reason when a server refuses in the middle of a request.
 */
async function refuseTaken(path: string): Promise<void> {
  const { currentDirectory } = await ask<{ readonly currentDirectory?: unknown }>(
    `${API}webui_browse${query({ path, limit: 0 })}`,
  );
  if (currentDirectory !== undefined)
    throw new Error(
      `${path} exists. Rename or delete it first, or upload the file under another name.`,
    );
}

export type Uploads = {
  readonly sending: Sending | null;
  readonly outcome: Outcome;
  /** Whether leaving this document would cut an upload off, or hide that one has failed. */
  readonly needsUser: boolean;
  /** Sends files one after the other, until one fails. Never rejects. */
  readonly start: (directory: string, files: readonly File[]) => Promise<void>;
  readonly cancel: () => void;
  readonly dismiss: () => void;
};

/** Has the browser ask before the document is closed. */
function useLeaveWarning(isWanted: boolean): void {
  useEffect(() => {
    if (!isWanted) return;
    const warn = (event: BeforeUnloadEvent) => event.preventDefault();
    addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, [isWanted]);
}

export function useUploads(): Uploads {
  const aborter = useRef<AbortController | null>(null);
  const [outcome, setOutcome] = useOutcome();
  const [sending, setSending] = useState<Sending | null>(null);
  useLeaveWarning(sending !== null);
  const start = async (directory: string, files: readonly File[]) => {
    if (files.length === 0) return;
    aborter.current = new AbortController();
    const { signal } = aborter.current;
    let doneCount = 0;
    let path = directory;
    setOutcome(null);
    try {
      for (const file of files) {
        path = below(directory, file.name);
        const begun = { name: file.name, totalBytes: file.size, startedMs: Date.now() };
        setSending({ ...begun, sentBytes: 0 });
        await refuseTaken(path);
        await sendFile(`${API}upload${query({ path })}`, file, signal, (sentBytes) =>
          setSending({ ...begun, sentBytes }),
        );
        doneCount += 1;
      }
      const text = doneCount === 1 ? `${path} is there.` : `${doneCount} files are there.`;
      setOutcome({ mood: "good", text });
    } catch (error) {
      const rest = files.length - doneCount - 1;
      const sentences = [
        signal.aborted ? "" : `The upload of ${path} has failed.`,
        messageOf(error).replace(/\.?$/, "."),
        doneCount === 0 ? "" : `Uploaded before it: ${plural(doneCount, "file", "files")}.`,
        rest === 0 ? "" : `Not sent after it: ${plural(rest, "file", "files")}.`,
      ];
      const text = sentences.filter((sentence) => sentence !== "").join(" ");
      setOutcome({ mood: signal.aborted ? "quiet" : "bad", text });
    }
    setSending(null);
  };
  return {
    ...{ sending, outcome, start },
    needsUser: sending !== null || outcome?.mood === "bad",
    cancel: () => aborter.current?.abort(),
    dismiss: () => setOutcome(null),
  };
}

export function UploadNotices({ uploads }: { readonly uploads: Uploads }) {
  const { sending, outcome, cancel, dismiss } = uploads;
  if (sending !== null) return <Progress sending={sending} onCancel={cancel} />;
  if (outcome === null) return null;
  return (
    <Notice mood={outcome.mood}>
      <span class="sending">
        <span class="grow">{outcome.text}</span>
        <button type="button" onClick={dismiss}>
          Dismiss
        </button>
      </span>
    </Notice>
  );
}

export function UploadButton(props: {
  readonly uploads: Uploads;
  readonly directory: string;
  readonly onDone: () => void;
}) {
  const { uploads, directory, onDone } = props;
  const isBusy = uploads.sending !== null;
  return (
    <label class={`button ${isBusy ? "disabled" : ""}`}>
      Upload
      <input
        type="file"
        multiple
        class="hidden-input"
        disabled={isBusy}
        onChange={({ currentTarget }) => {
          const files = [...(currentTarget.files ?? [])];
          currentTarget.value = ""; // so that the same files can be chosen again
          void uploads.start(directory, files).then(onDone);
        }}
      />
    </label>
  );
}
