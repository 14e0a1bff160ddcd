defmodule Mix.Tasks.Compile.Engset do
  @shortdoc "Compiles the C code for Engset.Node"
  @moduledoc """
  Compiles the project's C code into `priv/engset`, from where `Engset.Node` runs it.

      def project do
        [compilers: Mix.compilers() ++ [:engset], engset: [packages: ["libpng"]], ...]
      end

  The macro `VERSION` is the project's version, as a string. If the node runs in this VM, as under `recompile` in IEx,
  it restarts with the new code.

  ## Configuration

  The key `:engset` of the project takes:

    * `:source_paths` - the directories of the C files and their headers. Defaults to `["src"]`.
    * `:packages` - the libraries that the code uses, by their names in `pkg-config --list-all`. A library appears
      there when its development files are installed: on Debian, `libpng-dev` for `"libpng"`.
    * `:cflags`, `:ldflags` - further flags for the compiler and the linker, such as `["-DFAST"]` and `["-lm"]`.
    * `:guarded` - whether a heap overflow or a use after free crashes only its process. Defaults to `true`.

  The environment variables `CC`, `CPPFLAGS`, `CFLAGS`, `LDFLAGS` and `PKG_CONFIG_PATH` have their usual meanings.

  ## Command line options

    * `--force` - compiles and links all files, for example after a static library has changed.
    * `--warnings-as-errors` - fails if the C code has warnings.
    * `--no-all-warnings` - does not repeat the warnings of unchanged files.
  """
  use Mix.Task.Compiler
  alias Engset.{Build, Bundle, Diagnostics, Toolchain}

  @recursive true

  @impl true
  def run(args) do
    app = Mix.Project.config()[:app]
    restore_priv_link()
    module = Path.join([Bundle.versions(bundle()), Toolchain.version(), "#{app}.so"])

    case Build.run(:module, module, args) do
      {:error, diagnostics} ->
        {:error, diagnostics}

      {status, diagnostics} ->
        publish(module)
        Bundle.link(bundle(), Path.dirname(Toolchain.command()), Toolchain.libdir())
        reload(app, status, diagnostics)
    end
  end

  @impl true
  def manifests, do: [Build.manifest(:module)]

  # Older versions of Elixir lack this callback.
  @doc false
  if {:diagnostics, 0} in Mix.Task.Compiler.behaviour_info(:callbacks), do: @impl(true)
  def diagnostics, do: Build.diagnostics(:module)

  @impl true
  def clean, do: Enum.each([bundle(), Build.directory(:module) | manifests()], &File.rm_rf!/1)

  defp bundle, do: Bundle.path(Mix.Project.app_path())

  # Mix links to the project's priv. If that is newer than our first build, our directory is in the way of the link.
  defp restore_priv_link do
    built = Path.dirname(bundle())
    copied? = File.dir?("priv") and match?({:ok, %{type: :directory}}, File.lstat(built))

    if copied? and Path.expand("priv") != built and !Mix.Project.config()[:build_embedded] do
      File.rm_rf!(built)
      Mix.Project.build_structure()
    end
  end

  # Makes the module the only version in its release directory.
  defp publish(module) do
    version = Path.dirname(module)
    versions = Path.dirname(version)
    Enum.each(File.ls!(versions) -- [Path.basename(version)], &File.rm_rf!(Path.join(versions, &1)))

    {line, 0} = System.cmd("sha256sum", [Path.basename(module)], cd: version)
    sums = Path.join(version, "SHA256SUMS")
    if File.read(sums) != {:ok, line}, do: File.write!(sums, line)
  end

  defp reload(app, status, diagnostics) do
    case Engset.Node.reload(app) do
      :noop ->
        {status, diagnostics}

      :ok ->
        Mix.shell().info("Restarted the C node of #{app}")
        {:ok, diagnostics}

      {:error, reason} ->
        message = "The C node of #{app} does not start with the new code (#{inspect(reason)}): see the log"
        Mix.shell().error(message)
        {:error, diagnostics ++ [Diagnostics.error(message)]}
    end
  end
end
