defmodule MyApp.MixProject do
  use Mix.Project

  def project do
    [app: :my_app, version: "0.1.0", elixir: "~> 1.14", erlc_paths: ["vendor"], deps: []]
  end

  def application do
    [mod: {MyApp.Application, []}, extra_applications: [:logger]]
  end
end
